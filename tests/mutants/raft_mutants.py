"""Deliberate bugs in Raft, and the tests and simulations that must notice each."""

from noticing import CHAOS, ORDER, REPLICATED, SERVED, Mutant, explored, load_tests

disks = load_tests("test_raft_disk_errors")
joint = load_tests("test_raft_joint")
more = load_tests("test_raft_more_pitfalls")
paper = load_tests("test_raft_paper")
pitfalls = load_tests("test_raft_pitfalls")
returning = load_tests("test_raft_returning")
snapshots = load_tests("test_raft_snapshots")
sessions = load_tests("test_sessions")
damage = load_tests("test_storage_damage")

MUTANTS: dict[str, Mutant] = {
    "takes a returning node for its predecessor": (
        "member_id", "if life else name", "if False else name",
        CHAOS, returning.test_a_returning_node_does_not_vote_with_members_that_were_replaced_before,
    ),
    "hears what was said to its predecessor": (
        "_admit_sender", " or message.to != self.member", "",
        paper.test_messages_to_a_former_life_of_a_node_are_dropped,
    ),
    "gives way where it has committed": (
        "check_committed", "if index", "if False and index",
        paper.test_an_entry_that_contradicts_a_committed_one_stops_the_member,
    ),
    "takes another snapshot for what it has committed": (
        "on_install_snapshot", "replication.check_committed(", "str(",
        paper.test_a_snapshot_that_contradicts_a_committed_entry_stops_the_member,
    ),
    "commits entries of old terms": (
        "advance_commit", " and agreed >= raft.term_start", "",
        CHAOS, paper.test_only_entries_of_the_own_term_are_committed_by_counting,
    ),
    "counts the leader's entries before they are durable": (
        "append",
        "log.append(terms, payloads)",
        "log.append(terms, payloads); self.own.match = log.last_index",
        CHAOS,
    ),
    "counts one vote too few": (
        "is_quorum", "_is_majority(self.voters, who)", "len(who) * 2 >= len(self.voters)",
        CHAOS, explored(2, True, 8, False),
    ),
    "commits on one member too few": (
        "reached_by_majority", "(len(values) - 1) // 2", "min(len(values) // 2, len(values) - 1)",
        CHAOS, explored(2, True, 8, False),
    ),
    "votes without looking at the log": (
        "on_vote_request", "raft.log.is_behind(message.last_index, message.last_term)", "True",
        CHAOS, pitfalls.test_a_transfer_passes_stickiness_but_not_the_check_of_the_log,
    ),
    "compares logs by length only": (
        "is_behind",
        "(last_term, last_index) >= (self.last_term, self.last_index)",
        "last_index >= self.last_index",
        CHAOS, paper.test_a_vote_needs_a_log_at_least_as_up_to_date_by_term_first,
    ),
    "votes twice in a term": (
        "on_vote_request", "free = ", "free = True or ",
        CHAOS, explored(3, True, 6, False),
    ),
    "does not write its vote": (
        "on_vote_request", "raft.hard_dirty = True", "pass",
        CHAOS,
    ),
    "does not write its term": (
        "become_follower", "raft.hard_dirty = True", "pass",
        CHAOS,
    ),
    "sends before its term is durable": (
        "_ready", "if self.hard_sequence <= self.done_sequence:", "if True:",
        CHAOS, pitfalls.test_a_candidates_requests_wait_for_its_term_to_be_durable,
        pitfalls.test_replies_that_depend_on_a_running_write_wait_until_it_is_done,
    ),
    "acknowledges entries at once": (
        "on_append", "(raft.acks if new else raft.out)", "raft.out",
        CHAOS, explored(2, False, 12, False),
    ),
    "acknowledges what is on its way to the disk": (
        "on_append", "if not new and match > raft.durable_index:", "if False:",
        CHAOS,
    ),
    "truncates on every append": (
        "_merge",
        "conflict = log.first_conflict(first + skip, message.terms[skip:])",
        "conflict = first + skip",
        CHAOS, paper.test_a_conflicting_entry_is_deleted_with_all_that_follow_and_an_equal_one_stays,
    ),
    "does not truncate": (
        "_merge", "if conflict <= log.last_index:", "if False:",
        CHAOS, explored(3, True, 6, True),
    ),
    "appends without looking at the entry before": (
        "on_append",
        "elif prev <= raft.commit_index or log.term_at(prev) == message.prev_term:",
        "elif prev <= log.last_index:",
        CHAOS,
    ),
    "trusts the leader's commit index blindly": (
        "learn_commit", "if commit > raft.verified_index:", "if commit > raft.log.last_index:",
        CHAOS,
    ),
    "handles messages of older terms": (
        "settle_term", "return False", "return True",
        CHAOS,
    ),
    "keeps a membership that was overwritten": (
        "truncate", "if self.membership.index >= index:", "if False:",
        CHAOS, pitfalls.test_an_uncommitted_change_that_is_overwritten_is_taken_back,
    ),
    "changes members before the last change is committed": (
        "_objection",
        "if raft.membership.index > raft.commit_index or raft.membership.outgoing:",
        "if False:",
        CHAOS, pitfalls.test_a_second_change_is_refused_while_one_is_pending,
    ),
    "changes members before an entry of its own is committed": (
        "_objection", "if not raft.has_committed_own_term:", "if False:",
        CHAOS, pitfalls.test_no_change_before_an_entry_of_the_own_term_is_committed,
    ),
    "answers reads without asking anybody": (
        "confirm", "_answered_round(raft) < reads.round", "False",
        CHAOS, ORDER,
    ),
    "reads before an entry of its own is committed": (
        "start_round", " or not raft.has_committed_own_term", "",
        CHAOS, ORDER, pitfalls.test_a_new_leader_answers_no_read_before_an_entry_of_its_own_is_committed,
    ),
    "counts answers to an earlier round": (
        "start_round", "raft.round += 1", "raft.round += not raft.round",
        CHAOS,
    ),
    "begins a term without an entry of its own": (
        "become_leader", "replication.append_own(raft, (NO_OP,), replication.ENTRY_OVERHEAD)", "pass",
        CHAOS, paper.test_a_leader_begins_with_an_entry_of_its_own,
    ),
    "is never told of lost entries": (
        "send_heartbeat", "prev = progress.next - 1", "prev = progress.match",
        CHAOS, pitfalls.test_a_pipeline_that_was_lost_whole_is_refilled_after_a_heartbeat,
    ),
    "removed while its log is needed": (
        "role_at_rest", "for membership in raft.memberships", "for membership in raft.memberships[-1:]",
        CHAOS,
    ),
    "installs a snapshot of what it has": (
        "on_install_snapshot", "if message.index <= raft.commit_index:", "if False:",
        CHAOS,
    ),
    "acknowledges a snapshot that is not durable": (
        "_install",
        "raft.durable_index = min(raft.durable_index, agreed_index)",
        "raft.durable_index = message.index",
        CHAOS,
    ),
    "forgets what is being written when a snapshot comes": (
        "_install", "write[1] = min(write[1], agreed_index)", "write[1] = min(write[1], raft.durable_index)",
        CHAOS,
    ),
    "mixes the pieces of two snapshots": (
        "_collect", "incoming.key != key", "False",
        CHAOS, more.test_pieces_of_two_snapshots_are_never_mixed_even_by_a_restart,
    ),
    "puts pieces together in the order in which they come": (
        "add", "self._early.pop(self.received, None)", "self._early.pop(min(self._early, default=0), None)",
        CHAOS, more.test_pieces_of_two_snapshots_are_never_mixed_even_by_a_restart,
    ),
    "sends the snapshot with a later membership": (
        "membership_at", "if membership.index <= index:", "if True:",
        CHAOS,
    ),
    "forgets that what a snapshot holds was applied": (
        "_describe_restored_snapshot", "if saved is None:", "if True:",
        CHAOS, snapshots.test_a_restarted_member_begins_with_its_snapshot,
    ),
    "commits a joint change by the new voters alone": (
        "advance_commit", "if len(raft.voter_sets) > 1:", "if False:",
        CHAOS, joint.test_nothing_is_committed_while_either_half_is_missing,
    ),
    "elects by the new voters alone": (
        "is_quorum", "(not self.outgoing or", "(True or",
        CHAOS,
    ),
    "ends a joint change before it is committed": (
        "leave_joint", "joint.index <= raft.commit_index", "True",
        CHAOS,
    ),
    "replaces many voters at once without both halves": (
        "on_change_membership", "if len(changed) > 1", "if False",
        CHAOS,
    ),
    "counts its lease from the answer": (
        "answered",
        "rounds.popleft()[1] + self.length_ns",
        "rounds.popleft()[1] + self.length_ns + 400_000_000",
        CHAOS,
    ),
    "keeps its lease while it hands over": (
        "_send_timeout_now", "raft.lease.is_void = True", "pass",
        CHAOS,
    ),
    "answers a read with an older index": (
        "start_round", "reads.index = raft.commit_index", "reads.index = raft.term_start",
        CHAOS, ORDER,
    ),
    "forgets the answers of a session": (
        "apply", "results[sequence] = answer, crc32(command)", "pass",
        SERVED, ORDER, more.test_a_command_that_is_retried_at_another_leader_is_applied_once,
    ),
    "takes another command with the same number for a retry": (
        "apply", "if check not in (0, crc32(command)):", "if False:",
        sessions.test_a_recorded_table_without_checksums_still_knows_its_answers,
    ),
    "forgets sessions that are still valid": (
        "_expire", "< self._valid_ms and", "< 0 and",
        sessions.test_a_session_is_valid_for_a_stated_time_however_many_others_come,
    ),
    "never takes leadership back": (
        "abort_transfer", "raft.transfer_target = None", "pass",
        CHAOS, pitfalls.test_a_transfer_to_a_dead_member_is_given_up_and_the_leader_serves_again,
    ),
    "goes on leading without a quorum": (
        "on_leader_deadline", "and not _has_quorum(raft)", "and False",
        CHAOS, pitfalls.test_the_only_member_that_sees_a_quorum_becomes_leader,
    ),
    "counts learners as voters": (
        "count_voters", "(membership.voters,)", "(membership.members,)",
        CHAOS,
    ),
    "counts a leader that is leaving": (
        "count_voters",
        "tuple([known[voter] for voter in group])",
        "tuple([known[voter] for voter in dict.fromkeys((*group, raft.member))])",
        CHAOS, pitfalls.test_a_leader_that_is_leaving_does_not_count_itself,
    ),
    "campaigns in the old term": (
        "become_candidate", "raft.term += 1", "raft.term += 0",
        CHAOS,
    ),
    "does not write its vote for itself": (
        "become_candidate", "raft.hard_dirty = True", "pass",
        CHAOS,
    ),
    "keeps its vote in a new term": (
        "become_follower", "raft.voted_for = None", "pass",
        CHAOS,
    ),
    "counts refusals as votes": (
        "_count_votes", " if votes[member]", "",
        CHAOS, explored(3, True, 6, False),
    ),
    "counts pre-votes as votes": (
        "on_pre_vote_reply",
        "campaign(raft, transfer=False)",
        "become_candidate(raft); raft.done_sequence = raft.hard_sequence; become_leader(raft)",
        CHAOS,
    ),
    "acknowledges what it did not compare": (
        "on_append", "match = raft.verified_index", "match = log.last_index",
        CHAOS,
    ),
    "lets a late write stand for other entries": (
        "truncate", "write[1] = min(write[1], index - 1)", "pass",
        CHAOS,
        pitfalls.test_a_late_write_does_not_stand_for_entries_that_were_overwritten_and_written_again,
    ),
    "goes on counting entries that it took back as durable": (
        "truncate", "self.durable_index = min(self.durable_index, index - 1)", "pass",
        CHAOS,
    ),
    "takes a message of another place": (
        "on_append",
        "prev == log.last_index and message.prev_term == log.last_term",
        "prev == log.last_index",
        CHAOS,
    ),
    "lets next fall to match": (
        "probe", "max(next_index, self.match + 1)", "next_index - 1",
        CHAOS,
    ),
    "never backs up": (
        "_back_up", "progress.probe(agree + 1)", "pass",
        CHAOS,
    ),
    "backs up to where the logs still differ": (
        "_back_up", "min(message.hint_index, prev - 1)", "prev",
        CHAOS,
    ),
    "applies an entry twice": (
        "_apply", "first = self.handed_index + 1", "first = max(self.handed_index, 1)",
        CHAOS, more.test_a_restarted_member_applies_each_entry_once,
    ),
    "does not step down for a newer term": (
        "settle_term",
        "become_follower(raft, message.term, leader, reason)",
        "raft.role.value == 'leader' or become_follower(raft, message.term, leader, reason)",
        CHAOS,
    ),
    "does not answer an older term": (
        "settle_term", "_answer_older_term(raft, message)", "pass",
        CHAOS, pitfalls.test_a_candidate_stuck_with_a_higher_term_is_let_in_at_the_cost_of_one_election,
    ),
    "does not wait anew when its leader is heard": (
        "on_append", "raft.timer_ns = now + raft.election_min_ns", "now + raft.election_min_ns",
        CHAOS,
    ),
    "sends no heartbeats": (
        "on_leader_deadline", "_send_heartbeats(raft)", "pass",
        CHAOS, pitfalls.test_a_follower_learns_of_a_commit_after_a_blip_within_a_heartbeat,
        more.test_a_leader_whose_disk_stalls_goes_on_sending_heartbeats,
    ),
    "never opens the window again": (
        "acknowledged", "inflight and inflight[0][0] <= match", "False",
        CHAOS,
    ),
    "asks for a read's index and waits for none": (
        "on_read_index_reply", "ReadReady(ref=ref, index=message.index)", "ReadReady(ref=ref, index=0)",
        CHAOS,
    ),
    "takes part with the membership before the last": (
        "add_membership", "changing.enter(self, membership)", "changing.enter(self, self.memberships[-2])",
        CHAOS,
    ),
    "does not tell of membership changes among old entries": (
        "_memberships_among", 'payload[:1] == b"\\x00"', "False",
        CHAOS,
    ),
    "never forgets what was uncommitted": (
        "forget_settled", "raft.uncommitted_bytes -= uncommitted.popleft()[1]", "uncommitted.popleft()",
        CHAOS,
    ),
    "trusts a lease that has run out": (
        "start_round", "raft.now_ns < raft.lease.until_ns and ", "raft.lease.until_ns > 0 and ",
        CHAOS,
    ),
    "confirms reads by the new voters alone": (
        "_answered_round", "for voters in raft.voter_sets", "for voters in raft.voter_sets[:1]",
        CHAOS,
    ),
    "takes other entries for those of a snapshot": (
        "on_install_snapshot",
        "raft.log.term_at(message.index) == message.snapshot_term",
        "raft.log.term_at(message.index) >= 0",
        CHAOS,
    ),
    "asks for pre-votes and never campaigns": (
        "on_pre_vote_reply", "message.round == raft.ask_round", "False",
        CHAOS,
    ),
    "leaves the sessions out of the snapshot": (
        "snapshot",
        "(self._table(), list(self._expired), self.machine.snapshot())",
        "([], [], self.machine.snapshot())",
        REPLICATED,
    ),
    "leaves a torn tail in the file": (
        "load", "del self._file[end:]", "pass",
        damage.test_a_simulated_disk_keeps_what_is_written_after_a_torn_tail,
    ),
    "grants pre-votes while it hears a leader": (
        "on_pre_vote_request", "and not _hears_leader(raft)", "",
        paper.test_a_member_that_hears_a_leader_refuses_pre_votes_and_ignores_vote_requests,
    ),
    "grants pre-votes without looking at the log": (
        "on_pre_vote_request", "raft.log.is_behind(message.last_index, message.last_term)", "True",
        paper.test_a_member_with_a_shorter_log_gets_no_pre_votes,
    ),
    # Only these tests notice the following ones.
    "elects by a single vote": (
        "is_quorum", "_is_majority(self.voters, who)", "len(who) >= 1",
        paper.test_a_vote_that_comes_twice_counts_once,
    ),
    "draws no random timeouts": (
        "on_append", "raft.random.random()", "0.5",
        paper.test_the_timeout_is_drawn_anew_at_each_reset_from_the_members_own_stream,
    ),
    "believes an old acknowledgement": (
        "on_append_reply", "if match > progress.match:", "if match != progress.match:",
        pitfalls.test_match_only_grows_and_next_stays_above_it,
    ),
    "takes messages that no leader can have sent": (
        "on_append", "if not _is_sound(raft, message, count):", "if False:",
        pitfalls.test_a_message_that_no_leader_can_have_sent_is_dropped_whole,
    ),
    "compares diverged logs one entry at a time": (
        "_back_up", "progress.probe(agree + 1)", "progress.probe(prev)",
        pitfalls.test_a_long_divergent_log_is_found_out_a_term_at_a_time,
    ),
    "reports a commit only with the next entry": (
        "_commit", "raft.notice_ns == NEVER_NS and raft.peers", "False",
        pitfalls.test_a_follower_learns_of_a_commit_without_another_proposal,
    ),
    "acknowledges entries that were overwritten": (
        "truncate", "self.drop_held_acks(index - 1)", "pass",
        pitfalls.test_an_acknowledgement_that_is_held_back_is_dropped_when_its_entries_are_overwritten,
    ),
    "continues after a failed sync": (
        "_synced", "self._fail(error)\n        return", "pass",
        disks.test_a_node_whose_sync_failed_once_ends_this_life_and_reads_what_is_left,
    ),
    "writes to a storage that has failed": (
        "_check_usable", "if self._broken:", "if False:",
        disks.test_a_storage_that_failed_to_write_takes_nothing_until_it_is_read_again,
    ),
    "replaces a log that agrees with the snapshot": (
        "on_install_snapshot",
        "elif raft.log.term_at(message.index) == message.snapshot_term:",
        "elif False:",
        snapshots.test_a_snapshot_that_the_log_agrees_with_keeps_what_follows_it,
    ),
    "restarts a snapshot that a newer one has replaced": (
        "_collect",
        "incoming is not None and incoming.key[:2] == key[:2] and incoming.key[2] > message.index",
        "False",
        more.test_a_snapshot_that_was_overtaken_is_not_begun_again,
    ),
    "accepts proposals without limit while it has no quorum": (
        "_objection", "raft.uncommitted_bytes and", "False and",
        pitfalls.test_a_leader_without_a_quorum_refuses_after_the_limit,
    ),
    "campaigns without asking for pre-votes": (
        "on_silence", "elif raft.config.pre_vote:", "elif False:",
        pitfalls.test_a_member_that_was_isolated_for_long_comes_back_without_disturbance,
    ),
    "restarts its timer for a pre-vote request": (
        "on_pre_vote_request", "granted = ", "redraw_deadline(raft)\n    granted = ",
        more.test_a_pre_vote_resets_neither_timer_nor_vote_nor_term,
    ),
    "never considers that it hears a leader": (
        "_hears_leader", "if not raft.config.check_quorum:", "if True:",
        more.test_a_member_that_asks_again_and_again_disturbs_nobody,
    ),
    "hands over to a member that is behind": (
        "hand_over_if_ready", "and progress.match == raft.log.last_index", "",
        pitfalls.test_a_transfer_to_one_that_is_behind_first_brings_it_up,
    ),
    "changes members while it hands over": (
        "_objection",
        'if raft.transfer_target is not None:\n        return "transferring"\n    if not raft.has_committed_own_term:',
        "if not raft.has_committed_own_term:",
        more.test_no_member_is_removed_during_a_leadership_transfer,
    ),
    "does not count what its own disk has not written": (
        "forget_settled", "min(raft.commit_index, raft.durable_index)", "raft.commit_index",
        pitfalls.test_entries_that_the_leaders_disk_has_not_written_are_limited,
    ),
    "keeps leading while its disk hangs": (
        "on_leader_deadline", "_watch_storage(raft, overslept)", "pass",
        pitfalls.test_another_takes_over_from_a_leader_whose_disk_hangs,
    ),
    "hands over again and again while its disk hangs": (
        "_watch_storage", "raft.watched_ns = NEVER_NS", "pass",
        pitfalls.test_a_leader_whose_disk_hangs_hands_over_once_and_serves_on_if_nobody_takes_over,
    ),
    "hands over while the others cannot do without it": (
        "_watch_storage", " and raft.membership.is_quorum(heard)", "",
        pitfalls.test_a_leader_whose_disk_hangs_leads_on_where_the_others_cannot_do_without_it,
    ),
    "answers only when its disk has written": (
        "on_append", "(raft.acks if new else raft.out)", "raft.acks",
        pitfalls.test_a_follower_whose_disk_stalls_is_still_heard,
    ),
    "leaves without handing over": (
        "on_membership_committed", "if heir is not None:", "if False:",
        pitfalls.test_a_leader_that_removes_itself_commits_steps_down_and_hands_over,
    ),
    "hears an earlier life of a member": (
        "_admit_incarnation", "if message.incarnation < contact.incarnation:", "if False:",
        pitfalls.test_messages_from_an_earlier_life_of_a_member_are_dropped,
    ),
    "hears messages for other clusters and members": (
        "_admit_sender", "message.cluster != self.cluster or message.to != self.member", "False",
        pitfalls.test_a_message_of_another_cluster_or_for_another_member_is_dropped_and_counted,
    ),
    "promotes a learner that is behind": (
        "on_promote_learner", "elif not raft.is_caught_up(event.member):", "elif False:",
        more.test_a_learner_that_is_behind_does_not_become_a_voter,
    ),
    "promotes a learner that does not know who votes": (
        "is_caught_up", "or progress.match < raft.membership.index", "",
        more.test_a_learner_that_was_not_told_who_votes_does_not_become_a_voter,
    ),
    "stores the newest membership with an older snapshot": (
        "save_snapshot",
        "membership_before(self._membership, self._first_index, self._payloads[:forget])",
        "self._membership",
        snapshots.test_the_membership_survives_two_snapshots_and_a_restart,
    ),
    "does not end the joint change of an earlier leader": (
        "leave_joint", "joint.outgoing and", "False and",
        joint.test_the_next_leader_ends_a_change_that_the_last_one_began,
    ),
    "sends any number of messages at once": (
        "_has_room", "count < config.max_inflight_messages\n        and ", "",
        pitfalls.test_the_window_bounds_what_is_under_way_in_messages_and_in_bytes,
    ),
    "keeps its window open while it probes": (
        "probe", "self.window = 1", "pass",
        more.test_a_burst_on_a_wire_that_reorders_and_doubles_begets_no_storm,
    ),
    "takes every answer for one to the latest round": (
        "on_append_reply",
        "if message.round > progress.round:\n        progress.round = message.round",
        "if True:\n        progress.round = raft.round",
        pitfalls.test_an_answer_to_an_earlier_round_confirms_nothing,
    ),
    "takes a late answer for one to a later question": (
        "on_read_index_reply", "message.batch != reads.batch or", "",
        pitfalls.test_a_late_answer_to_an_earlier_question_answers_no_later_read,
    ),
    "numbers its questions alike in every life": (
        "__init__", "incarnation << 32", "0",
        pitfalls.test_an_answer_to_an_earlier_life_of_a_member_answers_nothing_of_this_one,
    ),
    "assumes that a wiped storage still has its entries": (
        "forget", "self.match = 0", "pass",
        pitfalls.test_a_member_whose_storage_was_wiped_is_filled_again,
    ),
}  # fmt: skip

PITFALLS: dict[str, tuple[str, ...]] = {
    "a message of a term goes out before the term is durable": ("sends before its term is durable",),
    "a vote that comes twice counts twice": ("elects by a single vote",),
    "a late message takes back entries that agree": ("truncates on every append",),
    "timeouts are alike, and votes split for ever": ("draws no random timeouts",),
    "an entry of an old term is committed by counting": ("commits entries of old terms",),
    "a new leader never learns what is committed": ("begins a term without an entry of its own",),
    "an old acknowledgement takes back what is known of a follower": ("believes an old acknowledgement",),
    "entries with a gap between them are taken": ("takes messages that no leader can have sent",),
    "logs that parted are compared an entry at a time": ("compares diverged logs one entry at a time",),
    "what was lost on the way is never sent again": ("is never told of lost entries",),
    "a follower learns of a commit only by the next entry": (
        "reports a commit only with the next entry",
        "sends no heartbeats",
    ),
    "a late write stands for entries that were overwritten meanwhile": (
        "lets a late write stand for other entries",
        "acknowledges entries that were overwritten",
    ),
    "a sync that failed is tried again and believed; a full disk leaves half a record": (
        "continues after a failed sync",
        "writes to a storage that has failed",
    ),
    "a snapshot takes back what a follower has": ("replaces a log that agrees with the snapshot",),
    "the pieces of two snapshots are mixed": (
        "mixes the pieces of two snapshots",
        "puts pieces together in the order in which they come",
        "restarts a snapshot that a newer one has replaced",
    ),
    "an entry is applied again after a restart": (
        "forgets that what a snapshot holds was applied",
        "applies an entry twice",
    ),
    "a new leader answers reads before it knows what is committed": ("reads before an entry of its own is committed",),
    "a command that is retried is applied twice": ("forgets the answers of a session",),
    "a leader without a quorum takes in without end": ("accepts proposals without limit while it has no quorum",),
    "a member that was away for long comes back with a higher term": ("campaigns without asking for pre-votes",),
    "the only member that sees a quorum does not get to lead": ("goes on leading without a quorum",),
    "asking for pre-votes disturbs those who are asked": (
        "restarts its timer for a pre-vote request",
        "never considers that it hears a leader",
    ),
    "a candidate with a higher term is never let in again": ("does not answer an older term",),
    "handing over leadership loses writes, or never ends": (
        "never takes leadership back",
        "hands over to a member that is behind",
        "votes without looking at the log",
        "changes members while it hands over",
    ),
    "a slow disk is taken for a dead leader": (
        "sends no heartbeats",
        "does not count what its own disk has not written",
        "keeps leading while its disk hangs",
        "hands over again and again while its disk hangs",
        "hands over while the others cannot do without it",
        "answers only when its disk has written",
    ),
    "a leader that is removed counts itself, or stays": (
        "counts a leader that is leaving",
        "leaves without handing over",
    ),
    "a message of another life or another cluster is believed": (
        "hears an earlier life of a member",
        "hears messages for other clusters and members",
    ),
    "a change of membership is not taken back, not found again, or not ended": (
        "keeps a membership that was overwritten",
        "changes members before the last change is committed",
        "changes members before an entry of its own is committed",
        "promotes a learner that is behind",
        "promotes a learner that does not know who votes",
        "stores the newest membership with an older snapshot",
        "does not end the joint change of an earlier leader",
        "commits a joint change by the new voters alone",
    ),
    "logs are compared by length": ("compares logs by length only",),
}
"""Mistakes that Raft implementations have made, each with the mutants that make it here. Two controls are beside their
tests instead: votes split forever without randomness, and the term grows without pre-votes."""
