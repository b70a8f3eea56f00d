"""The leader's controllers for volumes, and its answers to questions about them."""
