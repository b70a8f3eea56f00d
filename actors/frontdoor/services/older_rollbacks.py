"""Handles rollbacks while some host's rules are too old to record releases. The state then chooses the target itself
(`state/older_rollbacks/`)."""

from __future__ import annotations

from typing import cast

import msgspec

from ...errors import Unavailable
from ...leader.answers.older_rollbacks import SERVICE_ROLLBACK, STACK_ROLLBACK, RollbackPreview
from ...leader.answers.releases import RollbackRefusal
from ...leader.answers.services import SERVICE
from ...leader.answers.stacks import STACK
from ...problems.dangers.consent import list_risks
from ...requests import RollBackService, RollBackStack
from ...responses import Danger, ServiceDetail, StackDetail, StackRollback
from ...state.specs.service import ServiceSpec
from ...state.values import commands
from ...system import Promise
from ..access.other_clusters import OtherClusters
from ..base.command_sender import CHANGE_S
from ..base.part import Part, PartContext, kept
from ..base.refusals import refusal
from .consent import require_consent


class OlderRollbacks(Part):
    """Handles the requests that `Releases` passes on."""

    def __init__(self, shared: PartContext, others: OtherClusters) -> None:
        super().__init__(shared)
        self._others = others

    def describe_rollback(self, stack: str) -> Promise[StackRollback]:
        def omit_specs(preview: RollbackPreview) -> StackRollback:
            return cast(StackRollback, {key: value for key, value in preview.items() if key != "specs"})

        return self._preview_rollback(stack, 0.0).then(omit_specs)

    def roll_back_stack(self, request: RollBackStack) -> Promise[StackDetail]:
        stack, by = request.stack, request.by
        command = commands.RollBackStack(name=stack, version=request.version)
        self._sender.check_sender(command, by)

        def send(preview: RollbackPreview) -> Promise[StackDetail]:
            require_consent(preview.get("risks", ()), is_confirmed=request.confirm)
            specs = msgspec.convert(preview["specs"], dict[str, ServiceSpec])
            permitted = kept(None) if by.stacks is None else self._others.check(stack, specs.items(), by)
            sent = permitted.then(lambda _: self._sender.change(command, by, about=STACK(stack)))
            return sent.then(
                lambda detail: detail | {"dangers": preview["dangers"]} if "dangers" in preview else detail
            )

        return self._preview_rollback(stack, CHANGE_S).then(send)

    def roll_back_service(self, request: RollBackService) -> Promise[ServiceDetail]:
        command = commands.RollBackService(name=request.service, version=request.version, to_version=request.to_version)
        self._sender.check_sender(command, request.by)
        listed: Promise[list[Danger]] = self._door.context.promise()

        def take_dangers(asked: Promise[list[Danger]]) -> None:
            if isinstance(asked.error, Unavailable):
                listed.fail(asked.error)
            else:
                listed.keep(asked.value or [])  # A leader with an older version cannot say.

        def send(dangers: list[Danger]) -> Promise[ServiceDetail]:
            require_consent(list_risks(dangers), is_confirmed=request.confirm)
            sent = self._sender.change(command, request.by, about=SERVICE(request.service))
            return sent.then(lambda detail: detail | {"dangers": dangers} if dangers else detail)

        question = SERVICE_ROLLBACK(msgspec.json.encode(command).decode())
        self._questions.ask_any_leader(question, CHANGE_S).on_settled(take_dangers)
        return listed.then(send)

    def _preview_rollback(self, stack: str, patience_s: float) -> Promise[RollbackPreview]:
        def raise_refusal(preview: RollbackPreview | RollbackRefusal) -> RollbackPreview:
            if "code" in preview:
                raise refusal(preview, self._door.id, stack)
            return preview

        return self._questions.ask_any_leader(STACK_ROLLBACK(stack), patience_s).then(raise_refusal)
