"""What programs define their work with: task functions, plans and files."""
