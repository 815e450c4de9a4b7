"""What only custom protocols add to the searches of :mod:`poqi_checker.engine`."""
