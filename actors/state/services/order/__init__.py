"""Applies what decides the order of new versions: admissions, withdrawals, and the rules before them."""
