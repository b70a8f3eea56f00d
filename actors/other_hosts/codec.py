"""Which messages hosts can send each other. `transport/frames.py` says how they are encoded."""

from .. import messages as m
from ..messages import drills, pools, uploads
from ..messages.conditions import ShareConditions
from ..messages.dns import AskAboutDns
from ..messages.host import FindGuards, ShareRoutes
from ..messages.replicas import EndReplicas
from ..messages.request_log import CountRequests, ReadRequests
from ..requests import TransferRequest
from ..transport.frames import GROUP_MESSAGES, GROUP_NAMES, Codec

MESSAGES: tuple[type, ...] = (
    *GROUP_MESSAGES,
    *(m.TellLink, m.LinksCut, m.HostMoved),
    # A leader and the other nodes.
    *(m.Assign, m.Report, m.ReportAcknowledged, m.Beat, m.BeatReply, m.MeasureUsage, m.UsageReport),
    # Front doors, and nodes and engines of other hosts.
    *(m.DescribeNode, m.DescribeState, m.PlanRebalance, TransferRequest, m.ReadOutput, m.DescribeReplicas),
    *(m.NodeAnswer, m.NodeAddresses, m.ResendEvents, m.OfferPorts, m.DescribeDomains),
    *(m.LeaderView, m.EventReport, m.CallsFinished, m.ServicesWait),
    *(m.RemoveEngineVolume, m.ReceiveVolume, m.VolumeChunk, m.ChunksTaken, m.CopyEnded),
    *(m.StartChannel, m.TakeTurn),
    *(m.FindImage, m.SendImage),
    *(uploads.SurveyImage, uploads.OpenUpload, uploads.UploadPart),
    m.StorageFailing,
    ShareConditions,
    ShareRoutes,
    AskAboutDns,
    m.IntroduceHost,
    m.AskAnswerCounts,
    *(m.OrderMembers, m.MembersReport),
    *(pools.PoolsReport, pools.RenewLease, pools.LeaseRenewed),
    *(pools.OfferSnapshot, pools.SnapshotChunk, pools.SnapshotTaken),
    *(drills.DrillLease, drills.TakeHostOut),
    *(m.MeasureMemory, m.MemoryReport),
    *(ReadRequests, CountRequests),
    EndReplicas,
    FindGuards,
)
FIRST_NAMES: dict[type, str] = {
    m.EventReport: "Happened",
    m.ResendEvents: "TellAgain",
    m.LeaderView: "ClusterView",
    m.NodeAddresses: "Addresses",
    **GROUP_NAMES,
}
HOST_CODEC = Codec(MESSAGES, FIRST_NAMES)
encode, decode = HOST_CODEC.encode, HOST_CODEC.decode
