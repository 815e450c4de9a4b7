"""The function :func:`poqi.experiment`, its options, and the certificates beside its runs."""
