"""Deliberate bugs in storage, and in the replicated state machines of users."""

from noticing import Mutant, load_tests

versions = load_tests("test_code_versions")
damage = load_tests("test_storage_damage")
durability = load_tests("test_storage_durability")
missing = load_tests("test_storage_missing")

STORAGE: dict[str, Mutant] = {
    "takes a new file for one that is gone": (
        "_open", "if self._initial is None and not self.path.exists():", "if False:",
        damage.test_a_file_that_is_gone_is_damage_and_not_a_fresh_start,
    ),
    "takes an older copy of a file for the newest": (
        "_check_newest", "if found < self._least:", "if False:",
        durability.test_a_backup_does_not_count_older_copies_of_files,
    ),
    "backs up older copies of files": (
        "read_cluster", "least=least.get(node, 0)", "least=0",
        durability.test_a_backup_does_not_count_older_copies_of_files,
    ),
    "saves into a file that was deleted": (
        "_check_files", "if _identity(name) != identity:", "if False:",
        missing.test_nothing_is_saved_into_a_file_that_was_deleted,
    ),
    "takes a folder that is gone for one that never was": (
        "_is_lost", "self._note.exists() or ", "",
        missing.test_a_folder_of_a_cluster_that_is_gone_is_missed_until_it_is_destroyed,
    ),
    "does not record that files were deleted": (
        "write", " and self._home.exists()", "",
        missing.test_a_folder_that_is_deleted_while_a_cluster_uses_it_is_recorded_anew,
    ),
    "does not record it before the program ends": (
        "note_damage", "self._write()", "pass",
        missing.test_a_folder_that_is_deleted_while_a_cluster_uses_it_is_recorded_anew,
    ),
    "opens a group under another name": (
        "_home", "if others:", "if False:",
        missing.test_a_folder_of_a_group_is_not_opened_under_another_name,
    ),
    "takes a checkpoint that did not happen for one": (
        "_make_durable", " or logged < 0", "",
        missing.test_a_checkpoint_that_did_not_happen_is_none,
    ),
    "uses an SQLite that is too old": (
        "lock", "if sqlite_version_info < OLDEST_SQLITE:", "if False:",
        missing.test_an_sqlite_that_nobody_has_tried_is_refused,
    ),
    "does not sync a new folder": (
        "make_folder", "sync_folder(folder.parent)", "pass",
        durability.test_each_new_folder_is_synced_into_the_one_above,
    ),
    "does not sync a backup": (
        "replacing", "sync_file(descriptor)", "pass",
        durability.test_a_backup_and_its_folder_are_synced_before_it_is_reported,
    ),
    "does not sync the folder of a backup": (
        "replacing", "sync_folder(file.parent)", "pass",
        durability.test_a_backup_and_its_folder_are_synced_before_it_is_reported,
    ),
}  # fmt: skip

CODE_VERSIONS: dict[str, Mutant] = {
    "applies commands with the code of another version": (
        "_choose", "while number > self.version:", "while False:",
        versions.test_each_command_is_applied_by_the_version_that_is_in_force,
    ),
    "forgets the version in a snapshot": (
        "snapshot", "if self.version == 1 and", "if True or",
        versions.test_each_command_is_applied_by_the_version_that_is_in_force,
    ),
    "runs a program that is older than what was agreed on": (
        "_check", "if self.version > self.code_version:", "if False:",
        versions.test_an_older_program_refuses_the_state_of_a_newer_one,
    ),
    "applies commands whose code it does not have": (
        "apply", "if not self.is_able:", "if False:",
        versions.test_a_program_without_the_code_of_a_command_refuses_it,
    ),
}  # fmt: skip
