"""Arguments and results: their annotations, their JSON form, and the placeholders and file references in them."""
