"""Tests of the ``poqi show --html`` page and the explorer, in Debian's chromium, offline."""

from dataclasses import replace
from pathlib import Path

import pytest
from playwright.sync_api import Browser, Page, expect

import poqi_traces
from tests.traces.helpers.served_explorer import exploring
from tests.traces.helpers.trace_runs import by_name

pytestmark = pytest.mark.slow  # Drives a browser.

CONTRASTS = """
() => {
  const channel = (value) => {
    const share = value / 255;
    return share <= 0.04045 ? share / 12.92 : ((share + 0.055) / 1.055) ** 2.4;
  };
  const luminance = (colour) => {
    const [r, g, b] = colour.match(/[\\d.]+/g).map(Number);
    return 0.2126 * channel(r) + 0.7152 * channel(g) + 0.0722 * channel(b);
  };
  const behind = luminance(getComputedStyle(document.body).backgroundColor);
  const chosen = luminance(getComputedStyle(document.querySelector("[aria-current] rect")).fill);
  const found = [];
  for (const element of document.querySelectorAll("text, p, li, dt, dd, h1, h2, h3, summary")) {
    const style = getComputedStyle(element);
    const one = luminance(element.matches("text") ? style.fill : style.color);
    const badge = element.closest(".slide g")?.querySelector(":scope > rect");
    let other = element.closest("[aria-current]") ? chosen : behind;
    if (badge) other = luminance(getComputedStyle(badge).fill);
    found.push((Math.max(one, other) + 0.05) / (Math.min(one, other) + 0.05));
  }
  return found;
}
"""
"""JavaScript that returns the WCAG 2 contrast ratio of each text."""


def write(folder: Path, trace: poqi_traces.Trace, *, everything: bool = False) -> str:
    path = folder / "run.html"
    path.write_text(poqi_traces.html(trace, everything=everything), encoding="utf-8")
    return path.as_uri()


def cursor(page: Page) -> str:
    return page.locator(".step[aria-current=step] .number").inner_html()


def test_the_keyboard_goes_through_the_steps_and_shows_every_state(
    page: Page, tmp_path: Path
) -> None:
    trace = by_name()["forged final"].trace()
    page.goto(write(tmp_path, trace))
    expect(page.get_by_role("heading", level=1)).to_have_text(
        "A node decides a label that no honest node predicts"
    )
    assert cursor(page) == "1"
    keys = "ArrowDown", "ArrowRight", "ArrowLeft", "ArrowUp", "ArrowUp", "End"
    for key, step in zip(keys, ("2", "3", "2", "1", "1", "11"), strict=True):
        page.keyboard.press(key)
        assert cursor(page) == step
    chosen = page.locator(".step[aria-current=step]")
    expect(chosen).to_be_focused()
    expect(chosen).to_be_in_viewport(ratio=1)
    expect(page.get_by_role("heading", name="Every node after step 11")).to_be_visible()
    expect(page.locator(".card.moved .new")).to_have_text(
        ["has finished", "decided C for sample\u00a00", "rewards 2 1 1 1"]
    )
    expect(page.locator(".card:visible")).to_have_count(4)
    page.locator("#step-3").click()
    expect(page.locator(".card.moved")).to_contain_text("agrees with the proposal")
    expect(page.locator(".message.chosen")).to_have_count(1)


def test_a_step_is_a_link_with_its_words_for_who_cannot_see_the_drawing(
    page: Page, tmp_path: Path
) -> None:
    page.goto(write(tmp_path, by_name()["forged final"].trace()) + "#step-7")
    assert cursor(page) == "7"
    steps = page.get_by_role("region", name="the run, step by step").get_by_role("link")
    expect(steps).to_have_count(10)
    expect(steps.first).to_have_accessible_name(
        "1 node 1 classifies sample 0 as A waits for node 0, the primary of view 0"
    )
    page.keyboard.press("Home")
    page.keyboard.press("Tab")
    expect(page.locator(".step:focus")).to_have_count(0)  # One press leaves the drawing.


def test_a_run_without_steps_is_shown_as_a_page(page: Page, tmp_path: Path) -> None:
    run = replace(by_name()["forged final"].run, deliveries=())
    page.goto(write(tmp_path, poqi_traces.record(run, None)))
    page.keyboard.press("ArrowDown")
    expect(page.locator(".card:visible")).to_have_count(4)


@pytest.mark.parametrize("scheme", ["light", "dark"])
def test_all_text_stands_out_from_its_background(page: Page, tmp_path: Path, scheme: str) -> None:
    """WCAG 2, success criterion 1.4.3, asks for a contrast of at least 4.5 to 1."""
    page.emulate_media(color_scheme="dark" if scheme == "dark" else "light")
    page.goto(write(tmp_path, by_name()["forged final"].trace()))
    ground = page.evaluate("() => getComputedStyle(document.body).backgroundColor")
    assert ground == {"light": "rgb(253, 252, 249)", "dark": "rgb(22, 24, 27)"}[scheme]
    measured = page.evaluate(CONTRASTS)
    assert len(measured) > 60
    assert min(measured) >= 4.5


@pytest.mark.parametrize("width", [375, 768])
def test_a_small_screen_scrolls_the_drawing_and_not_the_page(
    page: Page, tmp_path: Path, width: int
) -> None:
    page.set_viewport_size({"width": width, "height": 800})
    page.goto(write(tmp_path, by_name()["dead zone"].trace()))
    assert page.evaluate("() => document.documentElement.scrollWidth") <= width
    page.keyboard.press("End")
    expect(page.locator(".card.moved")).to_be_visible()


def test_on_a_phone_each_step_is_told_with_buttons_to_go_on_and_back(
    page: Page, tmp_path: Path
) -> None:
    page.set_viewport_size({"width": 390, "height": 844})
    page.goto(write(tmp_path, by_name()["forged final"].trace()))
    told = page.locator(".told:visible")
    expect(told.locator("p")).to_have_text("node 1 classifies sample\u00a00 as A")
    expect(page.get_by_role("button", name="Back")).to_be_disabled()
    for _ in range(2):
        page.get_by_role("button", name="Next").click()
    expect(page.get_by_text("Step 3 of 11")).to_be_in_viewport()
    expect(told.locator("p")).to_contain_text("pre-prepare A")
    expect(told.locator("p")).to_be_in_viewport(ratio=1)
    expect(told.locator("dt", has_text="Byzantine")).to_be_in_viewport(ratio=1)
    expect(told.get_by_text("the primary's proposal of a label")).to_be_visible()
    expect(page.locator("#step-3 rect")).to_be_in_viewport()
    expect(page.locator(".heads")).to_be_in_viewport()
    page.get_by_role("button", name="Back").click()
    expect(page.get_by_text("Step 2 of 11")).to_be_visible()


def test_without_scripts_there_are_the_drawing_and_the_end(
    browser: Browser, tmp_path: Path
) -> None:
    page = browser.new_page(java_script_enabled=False)
    page.goto(write(tmp_path, by_name()["forged final"].trace()))
    expect(page.locator("#step-1")).to_be_visible()
    expect(page.get_by_role("heading", name="Every node in the end")).to_be_visible()
    expect(page.locator(".card:visible")).to_have_count(4)
    page.close()


def test_what_a_hostile_file_says_is_shown_and_not_run(browser: Browser, tmp_path: Path) -> None:
    hostile = "</script><script>document.title = 'taken'</script><img src=x onerror=alert(1)>"
    trace = by_name()["forged final"].trace()
    origin = trace.origin._replace(scope=hostile, command=hostile, version=hostile)
    address = write(tmp_path, replace(trace, origin=origin))
    page = browser.new_page()
    page.goto(address)
    expect(page.locator("img")).to_have_count(0)
    expect(page.locator("script")).to_have_count(1)
    # Even if a script is injected, the content security policy keeps it from running.
    path = tmp_path / "run.html"
    text = path.read_text(encoding="utf-8")
    path.write_text(text.replace("<header>", "<script>document.title = 'taken'</script>"))
    page.goto(address)
    assert page.title() == "A node decides a label that no honest node predicts"
    assert cursor(page) == "1"
    page.close()


def test_one_explores_by_choosing_and_goes_back(page: Page, tmp_path: Path) -> None:
    trace = by_name()["forged final"].trace()
    (tmp_path / "run.itf.json").write_text(poqi_traces.write(trace), encoding="utf-8")
    with exploring(str(tmp_path / "run.itf.json")) as explorer:
        page.goto(f"{explorer.url}#step-{trace.steps}")
        expect(page.get_by_text("decided-validity is violated")).to_be_visible()
        page.locator("#step-9").click()
        expect(page.get_by_role("heading", name="After 9 steps")).to_be_visible()
        page.get_by_role("searchbox").fill("3 classifies")
        page.keyboard.press("Enter")
        page.get_by_role("link", name="node 3 classifies sample 0 as B").click()
        expect(page.locator("#step-10")).to_be_in_viewport()
        page.keyboard.press("Tab")  # From the newest step to the next choice.
        expect(page.get_by_role("searchbox")).to_be_focused()
        with page.expect_download() as download:
            page.get_by_role("link", name="Save as a trace file").click()
        download.value.save_as(tmp_path / "walk.itf.json")
        page.go_back()
        expect(page.get_by_role("heading", name="After 9 steps")).to_be_visible()
    saved = poqi_traces.read(tmp_path / "walk.itf.json")
    assert saved.run.deliveries == trace.run.deliveries[:10]
    poqi_traces.replay(saved)
