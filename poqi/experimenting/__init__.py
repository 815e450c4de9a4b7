"""The function :func:`poqi.experiment`, its request, and the certificates beside its runs."""
