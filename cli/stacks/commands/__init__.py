"""The commands for projects and stacks that have a file of their own."""
