"""Read files of any format as rows and columns, without interpreting them."""
