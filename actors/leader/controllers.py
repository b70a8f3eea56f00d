"""Lists the controllers of a leader. A new part of the leader is a `Controller` and one line here."""

from collections import defaultdict

from ..messages import VolumeJob
from .assignments import Assigner
from .controller import Controller
from .copies.controller import Copies
from .nodes.heartbeats import Heartbeats
from .nodes.monitor import NodeMonitor
from .nodes.report_queue import ReportQueue
from .nodes.setup import ClusterSetup
from .nodes.stranded import StrandedReplicas
from .nodes.voters import NodeRoles, Voters
from .progress_events import ProgressEvents
from .services.autoscaler import Autoscaler
from .services.cron import Cron
from .services.departures import Departures
from .services.image_preparation import ImagePreparation
from .services.major_upgrades import MajorUpgrades
from .services.planner import Planner
from .services.replacements import Replacements
from .services.spare_images import SpareImages
from .services.spreader import Spreader
from .services.standbys import Standbys
from .services.update_room import UpdateRoom
from .services.usage_rounds import UsageRounds
from .term import Term
from .view import ViewPublisher
from .volumes.backups import VolumeBackups
from .volumes.directories import DirectorySearch
from .volumes.moves import VolumeMoves


class Controllers:
    """The controllers of one term. They are called in this order, which is also the order of their commands."""

    def __init__(self, term: Term) -> None:
        self.overriding: defaultdict[object, list[Controller]] = defaultdict(list)
        """The controllers that override each method of `Controller`. Calling all of them would slow every round."""
        images = ImagePreparation()
        self.setup = self.add(ClusterSetup(term))
        self.add(Replacements(term))
        self.heartbeats = self.add(Heartbeats(term))
        self.nodes = self.add(NodeMonitor(term, self.heartbeats))
        self.add(StrandedReplicas(term, self.nodes))
        self.add(NodeRoles(term))
        self.add(Departures(term))
        reports = self.add(ReportQueue(term))
        self.standbys = self.add(Standbys(term))
        self.add(MajorUpgrades(term, self.standbys))
        self.add(DirectorySearch(term))
        self.copies = self.add(Copies(term, self.heartbeats.liveness))
        self.moves = self.add(VolumeMoves(term, images, self.copies))
        self.spreader = self.add(Spreader(term, lambda: self.nodes.silent))
        self.usage = self.add(UsageRounds(term))
        self.update_room = room = self.add(UpdateRoom(term))
        planner = self.add(Planner(term, self.nodes, self.spreader, self.standbys, self.usage, images, room))
        self.autoscaler = self.add(Autoscaler(term, self.usage))
        self.cron = self.add(Cron(term))
        self.backups = self.add(VolumeBackups(term, self.nodes.outages))
        self.add(ProgressEvents(term))
        self.spare_images = self.add(SpareImages(term, self.nodes))
        self.add(Assigner(term, planner, reports, images, self.spare_images, self._collect_jobs))
        self.add(Voters(term, self.heartbeats))
        self.add(ViewPublisher(term))

    def add[Added: Controller](self, controller: Added) -> Added:
        """Append a controller, and return it."""
        for name, method in vars(Controller).items():
            if callable(method) and getattr(type(controller), name) is not method:
                self.overriding[method].append(controller)
        return controller

    def _collect_jobs(self, node: str) -> tuple[VolumeJob, ...]:
        return tuple([job for controller in self.overriding[Controller.jobs_for] for job in controller.jobs_for(node)])
