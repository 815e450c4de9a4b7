"""Read models' answers from Python objects, texts and masks (CSV files: ``poqi_runner``)."""
