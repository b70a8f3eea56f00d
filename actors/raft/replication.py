"""Replicates entries from the leader's log to all members, and determines when they are committed (§3.5, §3.6.2,
§10.2)."""

from . import changing, read_index, roles, snapshots
from .events import NEVER_NS, Accepted, Append, AppendReply, CommittedConflict, Propose
from .membership import InvalidMembership, decode_membership, name_of, reached_by_majority
from .progress import Progress, ProgressState
from .role import Role
lazy from .core import Raft

_PROBE, _REPLICATE, _SNAPSHOT = ProgressState.PROBE, ProgressState.REPLICATE, ProgressState.SNAPSHOT

ENTRY_OVERHEAD = 64
"""The assumed memory use of an entry in addition to its payload, in bytes."""
MAX_BYTES_BEFORE_HEARTBEAT = 256 << 10
"""With this much in flight to a member, a heartbeat could arrive too late if it waited for its turn."""


# --- Proposals ---


def on_propose(raft: Raft, event: Propose) -> None:
    """Append proposed entries to the leader's log, or refuse them. The leader sends them immediately, in parallel with
    its own write (§10.2.1)."""
    if raft.role is not Role.LEADER:
        roles.refuse(raft, event.ref, "no leader" if raft.leader is None else "not leader")
        return
    payloads = event.payloads
    cost = _cost(payloads)
    reason = _objection(raft, payloads, cost)
    if reason:
        roles.refuse(raft, event.ref, reason)
        return
    first = append_own(raft, payloads, cost)
    raft.news.append(Accepted(ref=event.ref, term=raft.term, index=first, count=len(payloads)))


def _objection(raft: Raft, payloads: tuple[bytes, ...], cost: int) -> str:
    """Why these entries cannot be appended now. Empty if they can."""
    if not payloads or min(payloads) < b"\x01":
        return "bad payload"
    if raft.transfer_target is not None:
        return "transferring"
    if raft.member not in raft.membership.voters and not raft.membership.is_voter(raft.member):
        return "leader is leaving"
    if raft.uncommitted_bytes and raft.uncommitted_bytes + cost > raft.config.max_uncommitted_bytes:
        return "too many uncommitted"
    return ""


def _cost(payloads: tuple[bytes, ...]) -> int:
    if len(payloads) == 1:
        return len(payloads[0]) + ENTRY_OVERHEAD
    return sum(map(len, payloads)) + ENTRY_OVERHEAD * len(payloads)


def append_own(raft: Raft, payloads: tuple[bytes, ...], cost: int) -> int:
    """Add entries of this term to the leader's log and send them. Returns the index of the first one."""
    prev_term = raft.log.last_term
    first = raft.log.last_index + 1
    terms = (raft.term,) * len(payloads)
    raft.append(terms, payloads)
    raft.uncommitted.append((raft.log.last_index, cost))
    raft.uncommitted_bytes += cost
    memberships = (first,) if raft.membership.index == first else ()
    last, now_ns = raft.log.last_index, raft.now_ns
    told = True
    for peer, progress in raft.peers.items():
        if (
            progress.next == first
            and progress.state is _REPLICATE
            and (not progress.inflight or _has_room(raft, progress))
        ):
            progress.inflight.append((last, cost))
            progress.inflight_bytes += cost
            progress.next = last + 1
            progress.told_commit = commit = raft.commit_index
            progress.told_ns = now_ns
            raft.out.append(
                Append(
                    cluster=raft.cluster,
                    sender=raft.member,
                    to=peer,
                    term=raft.term,
                    incarnation=raft.incarnation,
                    prev_index=first - 1,
                    prev_term=prev_term,
                    terms=terms,
                    payloads=payloads,
                    commit=commit,
                    round=raft.round,
                    memberships=memberships,
                )
            )
        else:
            told = send_more(raft, peer, progress) and told
    if told:
        raft.notice_ns = NEVER_NS
    return first


# --- The leader sends ---


def send_more(raft: Raft, peer: str, progress: Progress) -> bool:
    """Send missing entries to a peer, as far as its window allows. Returns whether anything was sent."""
    last = raft.log.last_index
    if progress.next <= raft.log.base_index:
        snapshots.send_more(raft, peer, progress)
        return False
    sent = False
    while progress.next <= last and _has_room(raft, progress):
        first = progress.next
        terms, payloads, cost = _batch(raft, first)
        memberships = _memberships_among(raft, first, payloads)
        _send_entries(raft, peer, progress, raft.log.term_at(first - 1), terms, payloads, memberships, cost)
        sent = True
    return sent


def _has_room(raft: Raft, progress: Progress) -> bool:
    inflight = progress.inflight
    if not inflight:
        return True
    if progress.state is _PROBE:
        return False
    config = raft.config
    count = len(inflight)
    return (
        count < config.max_inflight_messages
        and count < progress.window
        and progress.inflight_bytes < config.max_inflight_bytes
    )


def _batch(raft: Raft, first: int) -> tuple[tuple[int, ...], tuple[bytes, ...], int]:
    """The entries for one message, starting with first, and their size."""
    config = raft.config
    terms, payloads = raft.log.entries(first, first + config.max_batch_entries)
    cost = _cost(payloads)
    if cost > config.max_batch_bytes and len(payloads) > 1:
        count, cost = 0, 0
        for payload in payloads:
            cost += len(payload) + ENTRY_OVERHEAD
            if count and cost > config.max_batch_bytes:
                break
            count += 1
        terms, payloads = terms[:count], payloads[:count]
        cost = _cost(payloads)
    return terms, payloads, cost


def _send_entries(
    raft: Raft,
    peer: str,
    progress: Progress,
    prev_term: int,
    terms: tuple[int, ...],
    payloads: tuple[bytes, ...],
    memberships: tuple[int, ...],
    cost: int,
) -> None:
    """Send one Append with entries. While probing, next stays the same until the answer; otherwise, it advances
    immediately (pipelining)."""
    prev = progress.next - 1
    last = prev + len(terms)
    progress.sent(last, cost)
    if progress.state is _REPLICATE:
        progress.next = last + 1
    progress.told_commit = commit = raft.commit_index
    progress.told_ns = raft.now_ns
    raft.out.append(
        Append(
            cluster=raft.cluster,
            sender=raft.member,
            to=peer,
            term=raft.term,
            incarnation=raft.incarnation,
            prev_index=prev,
            prev_term=prev_term,
            terms=terms,
            payloads=payloads,
            commit=commit,
            round=raft.round,
            memberships=memberships,
        )
    )


def _memberships_among(raft: Raft, first: int, payloads: tuple[bytes, ...]) -> tuple[int, ...]:
    """Return the indexes of the membership changes among these entries.

    Only the last committed membership change is stored, so earlier ones have to be searched for. This only happens
    while a member catches up."""
    if first > raft.membership.index:
        return ()
    return tuple([index for index, payload in enumerate(payloads, first) if payload[:1] == b"\x00"])


def send_heartbeat(raft: Raft, peer: str, progress: Progress) -> None:
    """Send an Append without entries. It also checks whether everything has arrived: a gap is rejected, and sent
    again. That check has to stay behind the entries, so after large ones, a second heartbeat checks nothing, and may
    overtake them."""
    prev = progress.next - 1
    if prev < raft.log.base_index:
        prev = 0  # The member waits for a snapshot.
    progress.told_commit = raft.commit_index
    _send_no_entries(raft, peer, prev)
    if prev and progress.inflight_bytes >= MAX_BYTES_BEFORE_HEARTBEAT:
        _send_no_entries(raft, peer, 0)


def _send_no_entries(raft: Raft, peer: str, prev: int) -> None:
    """A `prev` of 0 matches every log."""
    raft.out.append(
        Append(
            cluster=raft.cluster,
            sender=raft.member,
            to=peer,
            term=raft.term,
            incarnation=raft.incarnation,
            prev_index=prev,
            prev_term=raft.log.term_at(prev) if prev else 0,
            terms=(),
            payloads=(),
            commit=raft.commit_index,
            round=raft.round,
        )
    )


def broadcast_heartbeat(raft: Raft) -> None:
    if raft.config.lease_reads:
        read_index.number_round(raft)
    for peer, progress in raft.peers.items():
        send_heartbeat(raft, peer, progress)
    raft.notice_ns = NEVER_NS


def _send_heartbeats(raft: Raft) -> None:
    """Send a heartbeat to each member that has not received entries recently. Heartbeats are only needed in idle times
    (figure 3.1).

    With leases, heartbeats are always sent, because each round renews the lease.
    """
    if raft.config.lease_reads:
        broadcast_heartbeat(raft)
        return
    since_ns = raft.now_ns - raft.config.heartbeat_ms * 500_000
    is_told = True
    for peer, progress in raft.peers.items():
        if progress.told_ns < since_ns or progress.inflight_bytes >= MAX_BYTES_BEFORE_HEARTBEAT:
            send_heartbeat(raft, peer, progress)
        elif progress.told_commit < raft.commit_index:
            is_told = False
    if is_told:
        raft.notice_ns = NEVER_NS


def restart_heartbeat(raft: Raft) -> None:
    """Schedule the next heartbeat. A leader without other members has nobody to send heartbeats to, so it wakes up less
    often."""
    beats = 1 if raft.peers or raft.config.lease_reads else 10
    raft.timer_ns = raft.now_ns + beats * raft.config.heartbeat_ms * 1_000_000


def on_leader_deadline(raft: Raft) -> None:
    """Send heartbeats and commit indexes, and check the quorum."""
    now = raft.now_ns
    if now >= raft.timer_ns:
        overslept = now - raft.timer_ns > raft.config.election_min_ms * 1_000_000
        if raft.config.check_quorum and not _has_quorum(raft):
            roles.become_follower(raft, raft.term, None, "lost contact with a quorum")
            return
        raft.beats.append(now)
        _send_heartbeats(raft)
        for peer, progress in raft.peers.items():
            if progress.snapshot is not None:
                snapshots.send_again(raft, peer, progress)
        restart_heartbeat(raft)
        _watch_storage(raft, overslept)
    elif now >= raft.notice_ns:
        raft.notice_ns = NEVER_NS
        for peer, progress in raft.peers.items():
            if progress.told_commit < raft.commit_index:
                send_heartbeat(raft, peer, progress)


def _has_quorum(raft: Raft) -> bool:
    """Whether a quorum has answered this leader recently. If the leader could not run for some time, it has sent fewer
    heartbeats, so the others are given longer to answer."""
    if len(raft.beats) < (raft.beats.maxlen or 0):
        return True
    longest_ns = raft.config.election_max_ms * 1_000_000
    return raft.membership.is_quorum((raft.member, *_heard_since(raft, min(raft.now_ns - longest_ns, raft.beats[0]))))


def _heard_since(raft: Raft, since_ns: int) -> tuple[str, ...]:
    return tuple([peer for peer, progress in raft.peers.items() if progress.last_heard_ns >= since_ns])


def quorum_heard_ns(raft: Raft) -> int:
    """The last time at which a quorum had answered this leader."""
    return min(
        [
            reached_by_majority([raft.now_ns if voter is raft.own else voter.last_heard_ns for voter in voters])
            for voters in raft.voter_sets
        ]
    )


def _watch_storage(raft: Raft, overslept: bool) -> None:
    """Transfer the leadership if the leader's disk hangs; a disk that is merely slow is not a failure. The transfer is
    tried once, and the leader continues if no other member takes over.

    This only happens if the others can elect a leader without this member's vote, which would have to be stored
    first.
    """
    if not raft.pending or raft.done_sequence != raft.watched_sequence:
        raft.watched_sequence, raft.watched_ns = raft.done_sequence, raft.now_ns
    elif overslept:
        raft.watched_ns = max(raft.watched_ns, raft.now_ns)  # confirmations may still be in the queue
    elif raft.now_ns - raft.watched_ns >= raft.config.storage_patience_ms * 1_000_000:
        heard = _heard_since(raft, raft.now_ns - raft.config.election_max_ms * 1_000_000)
        heir = changing.furthest_voter(raft)
        if heir in heard and raft.membership.is_quorum(heard) and raft.transfer_target is None:
            raft.watched_ns = NEVER_NS
            changing.hand_over(raft, heir, ref=0)


# --- A follower receives ---


def on_append(raft: Raft, message: Append) -> None:
    """§3.5: append the entries if the log matches just before them, and acknowledge them once they are durable."""
    terms, prev = message.terms, message.prev_index
    count = len(terms)
    if raft.leader != message.sender or count != 1 or len(message.payloads) != 1:
        if not _is_sound(raft, message, count):
            raft.drop("malformed")
            return
        if raft.leader != message.sender:
            roles.become_follower(raft, raft.term, message.sender, "")
    elif not message.prev_term <= terms[0] <= message.term or prev < 0:
        raft.drop("malformed")
        return
    raft.heard_leader_ns = now = raft.now_ns
    raft.timer_ns = now + raft.election_min_ns + int(raft.random.random() * raft.election_range_ns)
    log = raft.log
    if prev == log.last_index and message.prev_term == log.last_term:
        new = terms
        if message.memberships:
            _take(raft, message, prev + 1, 0)
        elif new:
            raft.append(new, message.payloads)
    elif prev <= raft.commit_index or log.term_at(prev) == message.prev_term:
        new = _merge(raft, message)
    else:
        _refuse_append(raft, message)
        return
    verified = prev + count
    if verified > raft.verified_index:
        raft.verified_index = verified
    if message.commit > raft.commit_index:
        learn_commit(raft, message.commit)
    match = raft.verified_index
    if not new and match > raft.durable_index:
        match = raft.durable_index
    reply = AppendReply(
        cluster=raft.cluster,
        sender=raft.member,
        to=message.sender,
        term=raft.term,
        incarnation=raft.incarnation,
        success=True,
        match=match,
        round=message.round,
    )
    # New entries are written in this step, so their acknowledgement waits. The reply to a heartbeat never waits.
    (raft.acks if new else raft.out).append(reply)


def hear_leader(raft: Raft, leader: str) -> None:
    """Record that a message from the current term's leader has arrived, and restart the election timeout."""
    if raft.leader != leader:
        roles.become_follower(raft, raft.term, leader, "")
    raft.heard_leader_ns = raft.now_ns
    roles.redraw_deadline(raft)


def learn_commit(raft: Raft, commit: int) -> None:
    """Advance a follower's commit index, but only as far as its log is known to match the leader's."""
    if commit > raft.verified_index:
        commit = raft.verified_index
    if commit > raft.commit_index:
        raft.commit_to(commit)


def _is_sound(raft: Raft, message: Append, count: int) -> bool:
    """Whether the only leader of this term can have sent the message."""
    if count != len(message.payloads) or message.prev_index < 0:
        return False
    if raft.leader != message.sender and raft.leader is not None:
        return False
    if not count:
        return True
    terms = message.terms
    if terms[0] < message.prev_term or terms[-1] > message.term:
        return False
    return count == 1 or terms.count(terms[0]) == count or list(terms) == sorted(terms)


def _merge(raft: Raft, message: Append) -> tuple[int, ...]:
    """Merge entries that overlap with our log, and return the terms of the new ones. Matching entries are kept, however
    late the message is. The first conflicting entry and all following ones are replaced.

    §3.6.3: all committed entries are in the log of every later leader, so none of them can conflict.
    """
    log = raft.log
    first = message.prev_index + 1
    check_committed(raft, message.sender, message.prev_index, message.prev_term)
    # Entries in a snapshot cannot be compared.
    skip = min(max(log.first_index - first, 0), len(message.terms))
    conflict = log.first_conflict(first + skip, message.terms[skip:])
    offset = conflict - first
    if offset == len(message.terms):
        return ()
    if conflict <= raft.commit_index:
        check_committed(raft, message.sender, conflict, message.terms[offset])
    if conflict <= log.last_index:
        raft.truncate(conflict)
    _take(raft, message, conflict, offset)
    return message.terms[offset:]


def check_committed(raft: Raft, leader: str, index: int, term: int) -> None:
    """Raises CommittedConflict if the leader has a different entry than the committed one."""
    known = raft.log.term_at(index)
    if index <= raft.commit_index and known not in (term, -1):
        raise CommittedConflict(
            f"entry {index} is committed here with term {known}, and {name_of(leader)}, which leads term {raft.term}, "
            f"has one of term {term}: one of the two lost or changed what it had saved"
        )


def _take(raft: Raft, message: Append, first: int, offset: int) -> None:
    if offset:
        raft.append(message.terms[offset:], message.payloads[offset:])
    else:
        raft.append(message.terms, message.payloads)
    for index in message.memberships:
        if first <= index <= raft.log.last_index:
            _take_membership(raft, message.payloads[index - message.prev_index - 1], index)


def _take_membership(raft: Raft, payload: bytes, index: int) -> None:
    try:
        raft.add_membership(decode_membership(payload, index))
    except InvalidMembership:
        raft.drop("malformed")


def _refuse_append(raft: Raft, message: Append) -> None:
    """Reject an Append that does not match our log. The reply names our last entry that can match, so that the leader
    can skip a whole term at once (fast backtracking, §3.5)."""
    hint = raft.log.last_not_after(message.prev_term, message.prev_index - 1)
    raft.out.append(
        AppendReply(
            cluster=raft.cluster,
            sender=raft.member,
            to=message.sender,
            term=raft.term,
            incarnation=raft.incarnation,
            success=False,
            match=message.prev_index,
            round=message.round,
            hint_index=hint,
            hint_term=max(raft.log.term_at(hint), 0),
        )
    )


# --- The leader receives the answers ---


def on_append_reply(raft: Raft, message: AppendReply) -> None:
    progress = raft.peers.get(message.sender)
    if progress is None:
        return  # The sender has left, or this member no longer leads.
    progress.last_heard_ns = raft.now_ns
    if message.round > progress.round:
        progress.round = message.round
        read_index.confirm(raft)
    if not message.success:
        _back_up(raft, message, progress)
        return
    match = message.match
    if match > raft.log.last_index:
        raft.drop("malformed")
        return
    if match > progress.match:
        progress.acknowledged(match)
        if match > raft.commit_index and match >= raft.term_start:
            advance_commit(raft)
            if not raft.peers:
                return  # The commit has removed the leader.
        if message.sender == raft.transfer_target:
            changing.hand_over_if_ready(raft)
    if progress.state is not _REPLICATE and match >= progress.next - 1 >= raft.log.base_index:
        progress.replicate()
    if progress.next <= raft.log.last_index:
        send_more(raft, message.sender, progress)


def _back_up(raft: Raft, message: AppendReply, progress: Progress) -> None:
    """Handle a rejected Append, which means that the logs differ before `prev`: go back to the last entry that can
    match, by at least one entry, and try again."""
    prev = message.match
    if prev <= progress.match or prev >= progress.next or progress.state is _SNAPSHOT:
        return
    if progress.state is _PROBE and prev != progress.next - 1:
        return
    agree = raft.log.last_not_after(message.hint_term, min(message.hint_index, prev - 1))
    progress.probe(agree + 1)
    if progress.next <= raft.log.last_index:
        send_more(raft, message.sender, progress)
    else:
        send_heartbeat(raft, message.sender, progress)


def advance_commit(raft: Raft) -> None:
    """Commit the entries that are durable on a quorum (§3.6.2). Only entries of the current term are counted."""
    voters = raft.voter_sets[0]
    if len(voters) == 3:
        # The median without a list, because three voters are the most common case, and this runs for each entry.
        a, b, c = voters[0].match, voters[1].match, voters[2].match
        if a > b:
            a, b = b, a
        if b < c:
            agreed = b
        elif c > a:
            agreed = c
        else:
            agreed = a
    else:
        agreed = reached_by_majority([progress.match for progress in voters])
    if len(raft.voter_sets) > 1:
        agreed = min(agreed, reached_by_majority([progress.match for progress in raft.voter_sets[1]]))
    if agreed > raft.commit_index and agreed >= raft.term_start:
        _commit(raft, agreed)


def _commit(raft: Raft, agreed: int) -> None:
    before = raft.commit_index
    raft.commit_to(agreed)
    forget_settled(raft)
    if raft.notice_ns == NEVER_NS and raft.peers:
        raft.notice_ns = raft.now_ns + raft.config.commit_notice_ms * 1_000_000
    if before < raft.term_start:
        read_index.start_round(raft)
    if before < raft.membership.index <= agreed:
        changing.on_membership_committed(raft)
    if raft.membership.outgoing:
        changing.leave_joint(raft)


def forget_settled(raft: Raft) -> None:
    """Stop counting entries towards `max_uncommitted_bytes` once they are both committed and durable on this leader.
    Being committed is not enough, because the others may commit entries that this disk never stores."""
    settled = min(raft.commit_index, raft.durable_index)
    uncommitted = raft.uncommitted
    while uncommitted and uncommitted[0][0] <= settled:
        raft.uncommitted_bytes -= uncommitted.popleft()[1]


def count_voters(raft: Raft) -> None:
    """Cache the members whose progress determines commits: the voters, and the outgoing ones if there are any.

    They include the leader with its own writes (`own`), unless it is leaving.
    """
    membership = raft.membership
    known = {**raft.peers, raft.member: raft.own}
    groups = (membership.voters, membership.outgoing) if membership.outgoing else (membership.voters,)
    raft.voter_sets = tuple([tuple([known[voter] for voter in group]) for group in groups])
