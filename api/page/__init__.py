"""The dashboard, which has no dependencies and no build step, and the code that serves it. README.md is its map."""

from .serving import PageMode, add_page, is_page

__all__ = ["PageMode", "add_page", "is_page"]
