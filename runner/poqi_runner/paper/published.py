"""Accuracies published in Tables I and II of the paper."""

AS_PUBLISHED = "PoQI, experiments"
"""Title of the row beside which the paper's figures for PoQI stand, in all tables of results."""

DATA_SETS = {"fashion_mnist": "F-MNIST", "cifar10": "Cifar-10", "svhn": "SVHN"}
"""Command-line name of a data set -> its name in the paper, in the order of Table I."""

CLASSES = 10
"""Number of classes in each of these data sets."""

NETWORKS = {
    "resnet20": "ResNet 20",
    "resnet32": "ResNet 32",
    "vgg11": "VGG 11",
    "vgg16": "VGG 16",
    "mobilenetv2": "MobileNet v2",
    "shufflenetv2": "ShuffleNet v2",
    "repvgg_a1": "RepVGG",
}
"""Command-line name of a network -> its name in the paper, in the order of Table I."""

TABLE_I: dict[str, tuple[float | None, float, float]] = {
    "ResNet 20": (90.63, 92.18, 90.90),
    "ResNet 32": (90.99, 92.65, 91.38),
    "VGG 11": (87.85, 91.53, 88.2),
    "VGG 16": (90.35, 93.68, 93.18),
    "MobileNet v2": (91.02, 92.57, 90.83),
    "ShuffleNet v2": (None, 89.96, 89.69),
    "RepVGG": (None, 94.51, 93.56),
    "Weighted Average": (92.51, 95.12, 94.09),
    "Majority Voting": (92.01, 95.05, 93.75),
    AS_PUBLISHED: (92.33, 95.27, 94.12),
}
"""Table I of the paper, with all nodes honest: row title -> accuracy in per cent for each data set,
in the order of :data:`DATA_SETS`."""

TABLE_II: dict[tuple[str, tuple[int, ...]], dict[str, tuple[float, ...]]] = {
    ("cifar10", ()): {
        "Weighted Average": (95.12,) * 7,
        "Majority Voting": (95.05,) * 7,
        AS_PUBLISHED: (95.27,) * 7,
    },
    ("cifar10", (6,)): {
        "Weighted Average": (16.40, 15.87, 15.92, 16.24, 15.35, 16.11),
        "Majority Voting": (94.63, 94.86, 94.76, 95.02, 94.72, 94.56),
        AS_PUBLISHED: (94.99,) * 6,
    },
    ("svhn", (4,)): {
        "Weighted Average": (15.27, 15.41, 15.37, 15.33, 15.13, 15.52),
        "Majority Voting": (93.21, 93.36, 93.17, 93.12, 93.04, 93.77),
        AS_PUBLISHED: (93.42,) * 6,
    },
    ("svhn", (0, 3, 6)): {
        "Weighted Average": (11.14, 11.40, 11.16, 11.36),
        "Majority Voting": (92.56, 93.12, 92.94, 91.82),
        AS_PUBLISHED: (93.18,) * 4,
    },
}
"""Table II of the paper: the accuracy of each honest node in per cent.

The keys are ``(data set, faulty nodes)``, and then the row title.  Node 0 here is N1 in the paper.
"""
