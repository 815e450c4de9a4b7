"""The paper's experiments, and its tables with the published figures beside ours."""
