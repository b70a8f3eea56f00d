"""Elections: timeouts, pre-votes, votes, and messages of other terms (§3.4, §3.6, §9.6)."""

from typing import Any

from .events import (
    NEVER_NS,
    Append,
    AppendReply,
    ForgetLeader,
    InstallSnapshot,
    PreVoteReply,
    PreVoteRequest,
    TimeoutNow,
    VoteReply,
    VoteRequest,
)
from .role import Role
from .roles import (
    become_candidate,
    become_follower,
    become_leader,
    become_pre_candidate,
    know_leader,
    redraw_deadline,
)
lazy from .core import Raft


def first_deadline(raft: Raft) -> int:
    """Return the first election deadline after a start. A sole voter starts its election immediately, because it need
    not wait for others. A member without a vote never starts one."""
    if raft.role is Role.LEARNER:
        return NEVER_NS
    # The previous leader may still lead under the membership before, with a lease that this member has forgotten.
    in_force = raft.memberships if raft.config.lease_reads else raft.memberships[-1:]
    if all(membership.is_quorum((raft.member,)) for membership in in_force):
        return raft.now_ns
    redraw_deadline(raft)
    return raft.timer_ns


def on_forget_leader(raft: Raft, event: ForgetLeader) -> None:
    """Forget the current leader, and start a pre-vote if the event asks for a campaign. This does nothing if there is
    no leader or this member leads, or with lease reads, because a lease is always respected until it ends."""
    if raft.leader in (None, raft.member) or raft.config.lease_reads:
        return
    if event.campaign and raft.role is Role.FOLLOWER and raft.config.pre_vote:
        # If the hint is wrong, pre-votes depose nobody. If the others get it later, they refuse, and ask themselves.
        ask_for_pre_votes(raft)
    else:
        know_leader(raft, None)


def on_silence(raft: Raft) -> None:
    """Handle an election timeout: no leader was heard from for too long, or an election has failed."""
    if raft.role is Role.LEARNER:
        raft.timer_ns = NEVER_NS
        know_leader(raft, None)
    elif raft.config.pre_vote:
        ask_for_pre_votes(raft)
    else:
        campaign(raft, transfer=False)


def ask_for_pre_votes(raft: Raft) -> None:
    """Start a round of pre-votes, so that the term only increases if a majority would vote for this member (§9.6).
    Pre-votes disturb nobody, so the next round is scheduled soon."""
    become_pre_candidate(raft)
    raft.ask_round += 1
    raft.timer_ns = _soon(raft)
    if raft.membership.is_quorum((raft.member,)):
        campaign(raft, transfer=False)
        return
    log = raft.log
    for to in _other_voters(raft):
        raft.out.append(
            PreVoteRequest(
                cluster=raft.cluster,
                sender=raft.member,
                to=to,
                term=raft.term,
                incarnation=raft.incarnation,
                last_index=log.last_index,
                last_term=log.last_term,
                round=raft.ask_round,
            )
        )


def campaign(raft: Raft, transfer: bool) -> None:
    """Start an election in a new term. The requests are sent once the term is durable."""
    become_candidate(raft)
    redraw_deadline(raft)
    log = raft.log
    for to in _other_voters(raft):
        raft.out.append(
            VoteRequest(
                cluster=raft.cluster,
                sender=raft.member,
                to=to,
                term=raft.term,
                incarnation=raft.incarnation,
                last_index=log.last_index,
                last_term=log.last_term,
                transfer=transfer,
            )
        )


def count_own_vote(raft: Raft) -> None:
    """Count a candidate's own vote, once its term and vote are durable."""
    if not raft.is_pre_voting and raft.done_sequence >= raft.hard_sequence:
        raft.votes[raft.member] = True
        _count_votes(raft)


def settle_term(raft: Raft, message: Any) -> bool:
    """Handle a message of another term (§3.3): follow a newer one, and answer an older one. Returns whether to
    continue with the message."""
    if message.term < raft.term:
        _answer_older_term(raft, message)
        return False
    kind = type(message)
    if kind is VoteRequest and not message.transfer and _hears_leader(raft):
        # §4.2.3: a member that hears from a leader does not even update its term, so that a stray member deposes
        # nobody.
        raft.drop("hears a leader")
        return False
    leader = message.sender if kind is Append or kind is InstallSnapshot else None
    reason = "transferred leadership" if kind is VoteRequest and message.transfer else f"saw term {message.term}"
    become_follower(raft, message.term, leader, reason)
    return True


def _answer_older_term(raft: Raft, message: Any) -> None:
    """Reject a message from an older term, so that its sender learns the newer one. Without an answer, a member with a
    higher term would be excluded forever."""
    # This says nothing about the logs, and rejects index 0, which every leader ignores: when it arrives, the sender
    # may lead again in the term of this answer, and would otherwise misinterpret the index.
    if type(message) is Append or type(message) is InstallSnapshot:
        raft.out.append(
            AppendReply(
                cluster=raft.cluster,
                sender=raft.member,
                to=message.sender,
                term=raft.term,
                incarnation=raft.incarnation,
                success=False,
                match=0,
                round=0,
            )
        )
    elif type(message) is VoteRequest:
        _reply_to_vote(raft, message.sender, granted=False)
    else:
        raft.drop("older term")


def on_pre_vote_request(raft: Raft, message: PreVoteRequest) -> None:
    could_lead = raft.log.is_behind(message.last_index, message.last_term)
    granted = _knows_the_voters(raft) and message.term >= raft.term and not _hears_leader(raft) and could_lead
    raft.out.append(
        PreVoteReply(
            cluster=raft.cluster,
            sender=raft.member,
            to=message.sender,
            term=raft.term,
            incarnation=raft.incarnation,
            granted=granted,
            round=message.round,
        )
    )
    if raft.is_pre_voting and not could_lead:
        ask_for_pre_votes(raft)  # The sender may have refused while it still had a leader.
    elif raft.is_pre_voting and granted and message.sender < raft.member:
        # Of two members that ask at the same time, only one continues. Otherwise, they could split the votes.
        raft.ask_round += 1


def on_pre_vote_reply(raft: Raft, message: PreVoteReply) -> None:
    if message.term > raft.term:
        # Only rejections contain a newer term, which is real, so this member adopts it.
        become_follower(raft, message.term, None, f"saw term {message.term}")
    elif raft.is_pre_voting and message.round == raft.ask_round and message.granted:
        raft.votes[message.sender] = True
        if raft.membership.is_quorum(tuple(raft.votes)):
            campaign(raft, transfer=False)
    elif raft.is_pre_voting and message.round < raft.ask_round:
        # Replies take longer than the pause between rounds. Unless this round lasts longer, none would ever count.
        raft.timer_ns = raft.now_ns + raft.election_min_ns


def on_vote_request(raft: Raft, message: VoteRequest) -> None:
    """Grant or refuse a vote (§3.4, §3.6.1). A member votes once per term, and only for a log that is at least as up to
    date as its own. A repeated request gets the same answer."""
    # A member whose term has increased through another message still has to respect the leader of the older term.
    bound = not message.transfer and _hears_leader(raft)
    free = raft.voted_for == message.sender or (raft.voted_for is None and raft.leader is None and not bound)
    granted = (
        _knows_the_voters(raft)
        and free
        and raft.role is not Role.LEADER
        and raft.log.is_behind(message.last_index, message.last_term)
    )
    if granted:
        if raft.voted_for is None:
            raft.voted_for = message.sender
            raft.hard_dirty = True
        if raft.is_pre_voting:
            become_follower(raft, raft.term, None, "")
        if raft.role is not Role.LEARNER:
            redraw_deadline(raft)
    _reply_to_vote(raft, message.sender, granted)


def _knows_the_voters(raft: Raft) -> bool:
    """Whether this member knows who votes. Otherwise, it has no vote yet, because voters have to catch up first.

    It may have the name of a removed member, and receive requests from members that do not know about the removal.
    Its vote would then count in the old membership, where its predecessor has already voted in the same term.
    """
    return bool(raft.membership.voters)


def on_vote_reply(raft: Raft, message: VoteReply) -> None:
    if raft.role is Role.CANDIDATE and not raft.is_pre_voting:
        raft.votes[message.sender] = message.granted
        _count_votes(raft)
        if not message.granted and raft.config.pre_vote:
            # The votes may be split. Asking for pre-votes again soon disturbs nobody.
            raft.timer_ns = min(raft.timer_ns, _soon(raft))


def on_timeout_now(raft: Raft, message: TimeoutNow) -> None:
    """Start the election that the leader has requested, without a timeout or a pre-vote (§3.10)."""
    if raft.role is Role.FOLLOWER and raft.leader in (None, message.sender):
        campaign(raft, transfer=True)


def _reply_to_vote(raft: Raft, to: str, granted: bool) -> None:
    raft.out.append(
        VoteReply(
            cluster=raft.cluster,
            sender=raft.member,
            to=to,
            term=raft.term,
            incarnation=raft.incarnation,
            granted=granted,
        )
    )


def _count_votes(raft: Raft) -> None:
    votes = raft.votes
    if raft.membership.is_quorum(tuple([member for member in votes if votes[member]])):
        become_leader(raft)


def _hears_leader(raft: Raft) -> bool:
    """Whether this member leads, or has heard from a leader within the minimum election timeout, and so must not vote
    (leader stickiness, §4.2.3, §6.2)."""
    if not raft.config.check_quorum:
        return False
    if raft.role is Role.LEADER:
        return True
    silence_ns = raft.now_ns - raft.heard_leader_ns
    # A lease is respected even if the leader has been forgotten, because the leader may not know that.
    is_bound = raft.leader is not None or raft.config.lease_reads
    return is_bound and silence_ns < raft.election_min_ns


def _other_voters(raft: Raft) -> list[str]:
    membership = raft.membership
    voters = dict.fromkeys(membership.voters + membership.outgoing)
    return [voter for voter in voters if voter != raft.member]


def _soon(raft: Raft) -> int:
    """The time of the next round of pre-votes: in one to two heartbeats, so that two members do not keep asking
    simultaneously."""
    return raft.now_ns + int(raft.config.heartbeat_ms * (1 + raft.random.random()) * 1_000_000)
