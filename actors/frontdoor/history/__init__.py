"""The history of a cluster: dates its entries, adds decisions and problems, and lists it."""
