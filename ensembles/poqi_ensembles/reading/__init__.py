"""Reading by a schema: from tables to the answers of each model, with no guess about layouts."""
