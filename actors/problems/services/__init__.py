"""The problems of services: `facts.py` reads the state, `wording.py` words the result, and `listing.py` joins both."""

from .facts import ServiceFacts
from .listing import service_problems, still_simulated
from .wording import problem_of

__all__ = ["ServiceFacts", "problem_of", "service_problems", "still_simulated"]
