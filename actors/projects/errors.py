"""What can go wrong while a project is prepared, apart from mistakes in its files."""

from ..errors import RaftyardError


class ProjectError(RaftyardError):
    """A step that a valid project needs has failed, such as granting a permission or uploading an image."""
