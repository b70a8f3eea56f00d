"""Notifies people of lasting problems, and again when they are over. Sends heartbeats while all is well.

Each voting host tracks the problems, so a new leader knows how long they have lasted. The leader's host decides what to
report. The log records which problems were reported, and which receivers are still missing which notification, so the
next leader neither repeats nor forgets any. If a host fails after sending a notification, another host sends it again
with the same ID.
"""

from functools import partial
from typing import Any

import msgspec

from ...causes.stored import split_advice
from ...errors import Conflict, NotFound
from ...leader.answers.notifying import NOTIFYING
from ...messages import NOBODY, NOTIFIER, AskSecrets, Message, cluster_actor
from ...parsing.receivers import hidden_url, read_receiver
from ...problems.lasting import LastingProblems, cluster_of, is_well
from ...problems.told import told_problem
from ...requests import AddReceiver, DescribeReceivers, RemoveReceiver, SendTestMessage
from ...responses import Done, HealthView, ProblemView, ReceiverList, ReceiverView
from ...state.specs.secrets_in_text import without_secrets
from ...state.values import commands
from ...state.values.notifications import Notification, Notifying, Receiver, ToldProblem
from ...system import Promise
from ...units import NS_PER_MS
from ..base.part import Part, PartContext, handles, kept
from ..base.questions import Answers
from .deliveries import Deliveries
from .health import Health
from .lost_majority import NO_LEADER, LostMajority

LOOK_S = 10.0
SECRETS_S = 5.0
"""How long clusters may take to name the secrets of their services."""
HEARTBEAT_S = 30.0
HELP_S = 30.0
"""How long a notification waits until the next host tries to send it, too. The leader's host may be unable to reach the
receiver."""
REPORTED_AFTER_S = 300.0
"""How long deliveries must fail before the status says that a receiver cannot be reached."""
OLDEST_MS = 24 * 3_600_000
"""The age at which an undeliverable notification is dropped, because the notification itself may be what makes the
deliveries fail."""


class _Look(Message, frozen=True, kw_only=True, gc=False):
    """Sent by the front door to itself every LOOK_S, to check for problems."""


class Notifications(Part):
    """Decides which notifications to send to which receivers. It only keeps state that another leader can
    reconstruct."""

    def __init__(self, shared: PartContext, health: Health) -> None:
        super().__init__(shared)
        self._health = health
        self._deliveries = Deliveries(shared)
        self._majority = LostMajority(shared, self._deliveries)
        self._lasting: LastingProblems | None = None
        self._waiting_s: dict[str, float] = {}
        """Since when this host knows each notification that has not arrived everywhere, by ID."""
        self._beats_s: dict[str, float] = {}
        """When the last heartbeat that arrived was sent, by URL."""

    # -- problems

    def started(self) -> None:
        self._door.context.after(LOOK_S, _Look())

    @handles(_Look)
    def look(self, _: _Look) -> None:
        """Check for problems to report. This also runs without a leader: until one has reported, this host has to
        assume that there are receivers, and that it votes."""
        context, view = self._door.context, self._door.view
        context.after(LOOK_S, _Look())
        is_needed = view is None or (view.notifies and any(map(self._directory.is_here, view.voters)))
        if not is_needed or self._directory.hosts.is_worker or not context.is_alive(NOTIFIER):
            self._lasting = None
            return
        self._lasting = self._lasting or LastingProblems(context.now())
        self._health.of_all_clusters().on_settled(partial(self._looked, self._lasting))

    def _looked(self, problems: LastingProblems, health: Promise) -> None:
        clusters = health.result()
        problems.look(clusters, self._door.context.now())

        def answered(answer: Promise) -> None:
            if answer.error is None:
                self._majority.receivers = answer.value.receivers
                self._beat(answer.value, clusters)
                self._decide(problems, answer.value)
            else:
                self._majority.ask_nodes()
            self._majority.tell(problems, has_leader=answer.error is None)

        self._ask().on_settled(answered)

    def _ask(self) -> Promise[Notifying]:
        """Ask the leader for the receivers, the reported problems and the waiting notifications."""
        return self._questions.ask_leader(NOTIFYING()).then(_read)

    def _leads(self) -> bool:
        return self._claims.leader is not None and self._directory.is_here(self._claims.leader)

    def _decide(self, problems: LastingProblems, known: Notifying) -> None:
        if not self._leads() or not known.readers:
            self._send(known)
            return
        now_s = self._door.context.now()
        news = problems.news(known.told, now_s)
        new = {subject: problem for subject, problem in news.items() if subject != NO_LEADER}
        over = tuple(problems.over(known.told, now_s))

        def cleaned(redacted: Promise) -> None:
            began = redacted.result()
            if began or over:
                self._change(commands.TellProblems(began=began, over=over))
            else:
                self._send(known)

        self._clean(new).on_settled(cleaned)

    def _clean(self, problems: dict[str, ProblemView]) -> Promise[tuple[ToldProblem, ...]]:
        """Remove secrets from the problems. If a cluster's secrets are not known now, its problems are omitted, and
        follow later."""
        if not problems:
            return kept(())
        services: dict[str, list[str]] = {}
        for subject, problem in problems.items():
            services.setdefault(cluster_of(subject), []).extend([problem["service"]] if "service" in problem else [])

        def message(ref: int, cluster: str) -> AskSecrets:
            return AskSecrets(ref=ref, reply_to=self._door.context.name, services=tuple(services[cluster]))

        def answered(answers: Answers) -> tuple[ToldProblem, ...]:
            secrets = {cluster: answer.value for cluster, answer in answers.items()}
            return tuple(
                [
                    told_problem(subject, problem, partial(without_secrets, secrets=secrets[cluster_of(subject)]))
                    for subject, problem in problems.items()
                    if cluster_of(subject) in secrets
                ]
            )

        actors = {cluster: cluster_actor(cluster) for cluster in services}
        return self._questions.ask_actors(actors, message, SECRETS_S).then(answered)

    def _change(self, command: commands.Command) -> None:
        """Propose a change, and then send the notifications that are waiting."""

        def changed(answer: Promise) -> None:
            if answer.error is None:
                self._send(_read(answer.value))

        self._sender.change(command, NOBODY, about=NOTIFYING()).on_settled(changed)

    # -- sending

    def _send(self, known: Notifying) -> None:
        """Send each receiver the oldest notification that it has not received. Hosts other than the leader's wait for
        their turn."""
        now_s = self._door.context.now()
        self._waiting_s = {waits.id: self._waiting_s.get(waits.id, now_s) for waits in known.waiting}
        for receiver in known.readers:
            first = next((waits for waits in known.waiting if receiver.name in waits.receivers), None)
            if first is not None and now_s - self._waiting_s[first.id] >= HELP_S * self._turn():
                self._deliveries.attempt(receiver, first, partial(self._delivered, receiver, first))

    def _turn(self) -> int:
        """This host's place in the order of delivering: 0 on the leader's host, followed by the hosts of the other
        voters."""
        others = [voter for voter in self._voters() if voter != self._claims.leader]
        here = [place for place, voter in enumerate(others) if self._directory.is_here(voter)]
        return 0 if self._leads() else 1 + min(here, default=len(others))

    def _delivered(self, receiver: Receiver, notification: Notification, problem: str) -> None:
        if not problem or self._door.context.wall_ns() // NS_PER_MS - notification.at_ms >= OLDEST_MS:
            self._change(commands.ReportDelivery(receiver=receiver.name, notification=notification.id, problem=problem))
        else:
            self._report(receiver, problem)

    def _report(self, receiver: Receiver, problem: str) -> None:
        """Record that a receiver has not answered for some time, or answers again."""
        is_away = bool(problem) and self._deliveries.failing_s(receiver) >= REPORTED_AFTER_S
        if (is_away and not receiver.problem) or (receiver.problem and not problem):
            self._change(commands.ReportDelivery(receiver=receiver.name, problem=problem))

    def _beat(self, known: Notifying, clusters: dict[str, HealthView]) -> None:
        """Send the heartbeats that are due. A failed heartbeat is repeated at the next check."""
        now_s, monitors = self._door.context.now(), [receiver for receiver in known.receivers if receiver.is_heartbeat]
        if not self._leads() or not is_well(clusters, known):
            return

        def done(monitor: Receiver, problem: str) -> None:
            if not problem:
                self._beats_s[monitor.url] = now_s
            self._report(monitor, problem)

        # Looks take a varying time.
        self._beats_s = {url: at_s for url, at_s in self._beats_s.items() if now_s - at_s < HEARTBEAT_S - LOOK_S / 2}
        for monitor in monitors:
            if monitor.url not in self._beats_s:
                self._deliveries.attempt(monitor, None, partial(done, monitor))

    # -- for users

    @handles(DescribeReceivers)
    def list(self, _: DescribeReceivers) -> Promise[ReceiverList]:
        """All receivers, without the secrets in their URLs."""
        self._directory.hosts.check_controls(self._door.id)
        return self._ask().then(_shown)

    @handles(AddReceiver)
    def add(self, request: AddReceiver) -> Promise[ReceiverView]:
        """Add a receiver. Its URL is checked first, but no message is sent."""
        self._check_notifier()
        name, url = read_receiver(request.name, request.url, is_heartbeat=request.is_heartbeat)
        receiver = Receiver(name=name, url=url, is_heartbeat=request.is_heartbeat)

        def checked(problem: str) -> Promise:
            if problem:
                what, hint = split_advice(problem)
                raise Conflict(f"notifications cannot be sent there: {what}", hint=hint)
            self._deliveries.forget(receiver)
            command = commands.AddReceiver(name=name, url=url, is_heartbeat=request.is_heartbeat)
            return self._sender.change(command, request.by).then(lambda _: _view(receiver, 0))

        return checked("") if request.is_heartbeat else self._deliveries.send(receiver, None).then(checked)

    @handles(RemoveReceiver)
    def remove(self, request: RemoveReceiver) -> Promise[Done]:
        """Remove a receiver, so that it is no longer notified."""
        done: Done = {"status": "ok", "name": request.receiver}
        return self._sender.change(commands.RemoveReceiver(name=request.receiver), request.by).then(lambda _: done)

    @handles(SendTestMessage)
    def test(self, request: SendTestMessage) -> Promise[Done]:
        """Send a message or a heartbeat now, from this host."""
        self._check_notifier()

        def send_test(known: Notifying) -> Promise[Done]:
            receiver = next((stored for stored in known.receivers if stored.name == request.receiver), None)
            if receiver is None:
                raise NotFound(f"there is no receiver {request.receiver}", hint="raftyard notify list")
            at_ms = self._door.context.wall_ns() // NS_PER_MS
            test = Notification(id=f"{at_ms}-test", state="test", at_ms=at_ms, problems=(), receivers=())
            return self._deliveries.send(receiver, test).then(partial(sent, receiver))

        def sent(receiver: Receiver, problem: str) -> Done:
            if problem:
                what, hint = split_advice(problem)
                raise Conflict(f"the message did not reach {request.receiver}: {what}", hint=hint)
            self._deliveries.forget(receiver)
            self._report(receiver, problem)
            return {"status": "ok", "name": request.receiver}

        return self._ask().then(send_test)

    def _check_notifier(self) -> None:
        self._directory.hosts.check_controls(self._door.id)
        if not self._door.context.is_alive(NOTIFIER):
            raise Conflict("this server does not send notifications", hint="start it with CLOCK=live")


def _read(answer: dict[str, Any]) -> Notifying:
    return msgspec.convert({name: answer[name] for name in Notifying.__struct_fields__}, Notifying)


def _shown(known: Notifying) -> ReceiverList:
    views = [
        _view(receiver, sum(receiver.name in waits.receivers for waits in known.waiting))
        for receiver in known.receivers
    ]
    return ReceiverList(metadata={"count": len(views)}, results=views)


def _view(receiver: Receiver, waiting: int) -> ReceiverView:
    return ReceiverView(
        name=receiver.name,
        url=hidden_url(receiver.url),
        waiting=waiting,
        problem=receiver.problem,
        is_heartbeat=receiver.is_heartbeat,
    )
