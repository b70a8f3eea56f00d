"""The errors of scenario files, which name the position and the closest valid word."""

from ..errors import nearest as nearest
from ..parsing.yaml_document import InvalidYaml, Mistake as Mistake


class WrongScenario(InvalidYaml):
    """An invalid scenario, with all errors in the order of the file."""
