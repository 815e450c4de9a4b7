"""Train the four models that come with PoQI (:mod:`poqi_cluster.example_models`).

    pip install scikit-learn && python extensions/train_example_models.py

The images are the handwritten digits of E. Alpaydin and C. Kaynak (UCI Machine Learning Repository,
1998, CC BY 4.0), which come with scikit-learn.  The models are trained on 70 % of the images.
Twenty of the remaining images are saved with the models.
"""

from pathlib import Path

import numpy as np
from sklearn.cluster import KMeans
from sklearn.datasets import load_digits
from sklearn.kernel_approximation import RBFSampler
from sklearn.linear_model import LogisticRegression
from sklearn.model_selection import train_test_split
from sklearn.neural_network import MLPClassifier

FILE = Path(__file__).parent / "poqi_cluster" / "data" / "digits.npz"


def main() -> None:
    """Train and save the models, and print their accuracy on images not used for training."""
    images, digits = load_digits(return_X_y=True)
    inputs, others, labels, truth = train_test_split(
        images / 16, digits, test_size=0.3, random_state=0, stratify=digits
    )
    first, second = slice(0, None, 2), slice(1, None, 2)

    regression = LogisticRegression(max_iter=2000).fit(inputs[first], labels[first])
    network = MLPClassifier((24,), max_iter=3000, random_state=1, alpha=1e-2).fit(inputs, labels)
    prototypes = [
        KMeans(8, n_init=5, random_state=digit)
        .fit(inputs[second][labels[second] == digit])
        .cluster_centers_
        for digit in range(10)
    ]
    features = RBFSampler(gamma=0.3, n_components=150, random_state=3).fit(inputs)
    kernel = LogisticRegression(C=10, max_iter=3000).fit(features.transform(inputs), labels)
    kept = [np.flatnonzero(truth == digit)[turn] for turn in range(2) for digit in range(10)]
    arrays = {
        "regression_weights": regression.coef_.T,
        "regression_bias": regression.intercept_,
        "hidden_weights": network.coefs_[0],
        "hidden_bias": network.intercepts_[0],
        "output_weights": network.coefs_[1],
        "output_bias": network.intercepts_[1],
        "prototypes": np.concatenate(prototypes),
        "feature_weights": features.random_weights_,
        "feature_offsets": features.random_offset_,
        "kernel_weights": kernel.coef_.T,
        "kernel_bias": kernel.intercept_,
    }
    np.savez_compressed(
        FILE,
        images=(others[kept] * 16).astype(np.uint8).reshape(-1, 8, 8),
        digits=truth[kept].astype(np.uint8),
        **{name: array.astype(np.float16) for name, array in arrays.items()},
    )

    from poqi_cluster.example_models import MODELS

    for model in MODELS:
        right = model(others.reshape(-1, 8, 8) * 255).argmax(axis=1) == truth
        print(f"{model.__name__:<20} {100 * right.mean():.1f} %")


if __name__ == "__main__":
    main()
