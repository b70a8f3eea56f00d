"""The texts of a spec that may contain credentials. Whatever hides, restores or collects credentials uses this list."""

from collections.abc import Callable, Mapping
from typing import Literal, NamedTuple

from msgspec.structs import replace

from ..rules import Rules
from .backups import VolumeBackup
from .containers import MountedFile, StartCommand
from .credentials import Places, is_credential, places_in
from .service import Domain, ServiceSpec

NEWEST_RULES = max(Rules)


class Text(NamedTuple):
    """A text of a spec. The words of a command are one text, with \\0 between them.

    field: the location of the text, as shown to users. path: distinguishes the texts within that field. kind: a
    `variable` is a credential if its name, the last part of the path, suggests so. A `secret` is always a credential.
    """

    field: str
    path: tuple[str, ...]
    value: str
    kind: Literal["text", "variable", "secret"] = "text"

    @property
    def key(self) -> tuple[str, ...]:
        """Identifies this text in all versions of a spec."""
        return self.field, *self.path

    @property
    def is_value(self) -> bool:
        """Whether a lone `<hidden>` stands for the entire text."""
        return self.kind != "text"

    @property
    def is_credential(self) -> bool:
        """Whether all of it is a credential."""
        return self.kind == "secret" or (self.kind == "variable" and is_credential(self.path[-1], self.value))

    @property
    def places(self) -> Places:
        """Where its credentials are."""
        return self.places_under(NEWEST_RULES)

    def places_under(self, rules: int) -> Places:
        """Find what these rules count as its credentials."""
        return ((0, len(self.value)),) if self.is_credential else self.inner_places(rules)

    def inner_places(self, rules: int) -> Places:
        """Find the credentials within the text, even if all of it is one."""
        name = self.path[-1] if self.kind == "variable" else ""
        return places_in(self.value, name, with_addresses=rules >= Rules.WEBHOOKS_ARE_HIDDEN)


Change = Callable[[Text], str]


def texts_of(spec: ServiceSpec) -> list[Text]:
    """All texts of a spec."""
    texts: list[Text] = []

    def note(text: Text) -> str:
        texts.append(text)
        return text.value

    with_texts(spec, note)
    return texts


def with_texts(spec: ServiceSpec, change: Change) -> ServiceSpec:
    """Return the spec with each text replaced by the result of `change`."""
    parts: dict[str, object] = {}
    for field in ("env", "labels", "container_labels"):
        if values := getattr(spec, field):
            parts[field] = {
                name: change(Text(f"{field}.{name}", (name,), value, "variable")) for name, value in values.items()
            }
    for field in ("command", "entrypoint"):
        if words := getattr(spec, field):
            parts[field] = _words(change, field, (), words)
    if check := spec.healthcheck:
        parts["healthcheck"] = replace(check, test=_words(change, "healthcheck.test", (), check.test))
    options = spec.engine_options
    for field in ("post_start", "pre_stop"):
        if hooks := getattr(options, field):
            changed = [_hook(change, f"engine_options.{field}", str(number), hook) for number, hook in enumerate(hooks)]
            parts["engine_options"] = options = replace(options, **{field: tuple(changed)})
    if spec.logging.options:
        parts["logging"] = replace(spec.logging, options=_values(change, "logging.options", "", spec.logging.options))
    if spec.configs:
        parts["configs"] = tuple([_config(change, file) for file in spec.configs])
    if any(mount.driver_opts for mount in spec.volumes):
        parts["volumes"] = tuple(
            [
                replace(mount, driver_opts=_values(change, "volumes", mount.target, mount.driver_opts))
                for mount in spec.volumes
            ]
        )
    if spec.backups:
        parts["backups"] = tuple([_backup(change, backup) for backup in spec.backups])
    if any(domain.password for domain in spec.domains):
        parts["domains"] = tuple([_domain(change, domain) if domain.password else domain for domain in spec.domains])
    return replace(spec, **parts) if parts else spec


def _words(change: Change, field: str, path: tuple[str, ...], words: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(change(Text(field, path, "\0".join(words))).split("\0")) if words else words


def _values(change: Change, field: str, owner: str, values: Mapping[str, str]) -> dict[str, str]:
    return {name: change(Text(field, (owner, name), value, "variable")) for name, value in values.items()}


def _hook(change: Change, field: str, number: str, hook: StartCommand) -> StartCommand:
    command = _words(change, field, (number,), hook.command)
    return replace(hook, command=command, env=_values(change, field, number, hook.env))


def _config(change: Change, file: MountedFile) -> MountedFile:
    return file if file.is_base64 else replace(file, content=change(Text("configs", (file.target,), file.content)))


def _backup(change: Change, backup: VolumeBackup) -> VolumeBackup:
    def secret(value: str, *path: str) -> str:
        return change(Text("backups", (backup.volume, *path), value, "secret"))

    return replace(
        backup,
        to=change(Text("backups", (backup.volume, "to"), backup.to)),
        password=backup.password and secret(backup.password, "password"),
        env={name: secret(value, "env", name) for name, value in backup.env.items()},
        before=_words(change, "backups", (backup.volume, "before"), backup.before),
    )


def _domain(change: Change, domain: Domain) -> Domain:
    """Apply a change to a domain's logins. Hashes are recognised by their format, so the names of users stay
    visible."""
    logins = Text("domains", (domain.name, domain.path, "logins"), "\0".join(domain.password), "variable")
    return replace(domain, password=tuple(change(logins).split("\0")))
