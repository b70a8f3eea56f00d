"""Handles what users of Docker Compose and similar tools type out of habit: either it works, or the error says what to
type instead."""
