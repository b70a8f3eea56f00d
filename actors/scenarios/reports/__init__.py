"""Reports of a run. `api/page` writes the HTML page."""

from .chrome import chrome_trace
from .junit import junit_xml
from .lanes import Lanes, Span, clusters_of, lanes_of, main_cluster, of_cluster
from .recorded import read_events
from .shiviz import shiviz_log

__all__ = [
    "Lanes",
    "Span",
    "chrome_trace",
    "clusters_of",
    "junit_xml",
    "lanes_of",
    "main_cluster",
    "of_cluster",
    "read_events",
    "shiviz_log",
]
