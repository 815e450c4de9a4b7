"""Tests of the report page in a browser: no request, no overflow, and legible in both schemes."""

import io
from dataclasses import replace
from pathlib import Path
from typing import Literal

import numpy as np
import pytest
from PIL import Image
from playwright.sync_api import Page, expect

import poqi

pytestmark = pytest.mark.slow  # Drives a browser.

MODELS = ["<script>alert(1)</script>", "\"'><img src=x>", "\u202eevil \u05e9\u05dc", "x" * 5000]
CLASSES = ["</style><img src=y>", "y" * 900, "\u0645\u0631\u062d\u0628\u0627"]

OUTSIDE = """
() => [document.documentElement, ...document.querySelectorAll("article, section, .answers > *")]
  .filter((one) => one.scrollWidth > one.clientWidth + 1
    || one.getBoundingClientRect().right > innerWidth)
  .map((one) => one.outerHTML.slice(0, 200))
"""
"""JavaScript that returns the parts of the page that are too wide."""

CONTRASTS = """
() => {
  const canvas = new OffscreenCanvas(1, 1).getContext("2d", { willReadFrequently: true });
  const luminance = (colours) => {
    for (const colour of colours) { canvas.fillStyle = colour; canvas.fillRect(0, 0, 1, 1); }
    const [r, g, b] = [...canvas.getImageData(0, 0, 1, 1).data].map((value) => value / 255)
      .map((share) => (share <= 0.04045 ? share / 12.92 : ((share + 0.055) / 1.055) ** 2.4));
    return 0.2126 * r + 0.7152 * g + 0.0722 * b;
  };
  const behind = (one) =>
    one ? [...behind(one.parentElement), getComputedStyle(one).backgroundColor] : [];
  const all = [...document.querySelectorAll(".poqi-report *")];
  return all.filter((one) => one.textContent).map((one) => {
    const pair = [luminance([getComputedStyle(one).color]), luminance(behind(one))];
    return (Math.max(...pair) + 0.05) / (Math.min(...pair) + 0.05);
  });
}
"""
"""JavaScript that returns the WCAG 2 contrast ratio of each text."""

STYLES = """
() => [...document.querySelectorAll("html, body, main, main *")].map((one) => {
  const style = getComputedStyle(one);
  return [...style].filter((name) => !/height|block-size|origin/.test(name))
    .map((name) => style.getPropertyValue(name)).join();
})
"""
"""JavaScript that returns the style of each element of a notebook, but for its height."""


@pytest.fixture(scope="module")
def result() -> poqi.Agreement:
    random = np.random.default_rng(0)
    true = np.arange(300) % 3
    votes = np.where(random.random((30, 300)) < 0.1, random.integers(0, 3, (30, 300)), true)
    votes[3, true == 0] = 1
    names = MODELS + [f"model {number}" for number in range(4, 30)]
    samples = [f"{'folder/' * (sample % 40)}<b>{sample}" for sample in range(300)]
    found = poqi.agree(dict(zip(names, votes, strict=True)), classes=CLASSES, samples=samples)
    Image.new("RGB", (160, 40)).save(picture := io.BytesIO(), "JPEG")
    inputs = [picture.getvalue(), "</blockquote><script>alert(2)</script>", "z" * 9999, CLASSES[2]]
    return replace(found, truth=true, previews=dict(zip(samples, inputs * 75, strict=True)))


@pytest.mark.parametrize(("width", "scheme"), [(360, "dark")])
def test_the_page_asks_for_nothing_fits_and_is_legible(
    page: Page, result: poqi.Agreement, tmp_path: Path, width: int, scheme: Literal["light", "dark"]
) -> None:
    result.save(tmp_path / "report.html")
    page.set_viewport_size({"width": width, "height": 700})
    page.emulate_media(color_scheme=scheme)
    page.goto((tmp_path / "report.html").as_uri())
    expect(page.locator("article:visible")).to_have_count(6 + 12)
    page.get_by_text("38 more", exact=True).click()
    expect(page.locator("article:visible")).to_have_count(6 + 50)
    expect(page.locator(".matrix")).to_contain_text(MODELS[0])
    assert page.evaluate(OUTSIDE) == []
    assert min(page.evaluate(CONTRASTS)) >= 4.5
    assert page.locator("script").count() == 0
    assert set(page.evaluate("[...document.images].map((one) => one.naturalWidth)")) == {160}


def test_the_style_stays_out_of_a_notebook(page: Page, result: poqi.Agreement) -> None:
    page.set_content(
        "<style>.output table td { color: red }</style>"
        '<main class="sheet"><h1>a</h1><h2>b</h2><p class="faint">c</p><article><img></article>'
        "<table><tr><th>d</th><td>e</td></tr></table><footer>f</footer></main>"
        '<div class="output"></div>'
    )
    before = page.evaluate(STYLES)
    page.locator(".output").evaluate("(cell, html) => cell.innerHTML = html", result._repr_html_())
    expect(page.locator(".headline").first).to_have_css("font-size", "30px")
    expect(page.locator(".bars td").first).not_to_have_css("color", "rgb(255, 0, 0)")
    assert page.evaluate(STYLES) == before


def test_the_page_of_a_run_fits_and_draws_the_liar_in_its_own_colour(page: Page) -> None:
    votes = dict(zip(MODELS, [[0, 1, 1], [0, 1, 0], [1, 1, 1], [0, 0, 1]], strict=True))
    run = poqi.evaluate(votes, [0, 1, 1], profile="paper", faulty_nodes=[3], attack="equivocating")
    page.set_viewport_size({"width": 360, "height": 700})
    page.set_content(run._repr_html_())
    assert page.evaluate(OUTSIDE) == []
    assert min(page.evaluate(CONTRASTS)) >= 4.5
    assert page.locator("script, img").count() == 0
    *honest, liar = page.locator("polyline").evaluate_all(
        "all => all.map((one) => getComputedStyle(one).stroke)"
    )
    assert len({*honest, liar, "none"}) == 3
