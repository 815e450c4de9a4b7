"""``poqi.load_result``: pickled results of earlier releases, and what has changed since.

``moved.py`` says where their classes are today, and ``migrations.py`` converts their fields.
"""
