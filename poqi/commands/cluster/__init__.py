"""The commands of ``poqi cluster``, which only the extension ``poqi_cluster`` needs."""
