import { leaseLimits } from './lease-limits.ts';
import { shortenedInTests } from './test-waits.ts';
import { volumeLimits } from './volume-limits.ts';

/** The limits that several modules share. The names of sizes and durations state their unit. */

const KiB = 1024;
const MiB = 1024 * KiB;
export const limits = {
  /** Largest request body of a swarm route, bytes. Swarm's own raft limit is 1.5 MB a transaction. */
  requestBodyBytesMax: 4 * MiB,
  /** Bodies of all requests that are being received, bytes: two of the largest. */
  requestBodiesBytesMax: 8 * MiB,
  /** The part of each request body that is not rate-limited. The rest counts towards the burst and rate of all large bodies. */
  requestBodySmallBytes: 64 * KiB,
  largeBodiesBurstBytes: 16 * MiB,
  largeBodiesBytesPerS: 4 * MiB,
  /** Discarded bytes of refused requests: burst, and rate of all together. */
  discardBurstBytes: 16 * MiB,
  discardBytesPerS: 4 * MiB,
  /** Longer lists are sent in chunks of about this length, characters. */
  listChunkLength: 256 * KiB,
  /** How long a request body may take to arrive, ms. */
  requestBodyMs: 30_000,
  /** Head of a request; `docker build` sends all registry credentials in one header. */
  requestHeaderBytesMax: MiB,
  pumpBufferBytes: 64 * KiB,
  /** Buffer for each direction of a connection that is passed through while the other side is slow. */
  streamBufferBytes: 256 * KiB,
  /** Responses of the engine that natswarm itself reads (/info, past events), bytes. */
  engineResponseBytesMax: 16 * MiB,
  /** How long the engine may take to respond to a ping before its last response is used, ms. */
  enginePingMs: 1_000,
  /** Largest log message, bytes: an update also writes the previous spec, so two of the largest fit. */
  transactionBytesMax: 3.5 * MiB,
  transactionChangesMax: 5_000,
  /** Largest stored object, bytes (one command's spec). */
  specBytesMax: 1.5 * MiB,
  serverPayloadBytesMax: 4 * MiB,
  /** Changes that one plan makes in one transaction; the rest follows in the next transaction. Each change costs a message to its nodes. */
  planChangesMax: 5_000,
  /** Ended tasks that are retained for one slot, regardless of the history's retention limit and `MaxAttempts`. */
  taskHistoryPerSlotMax: 1_000,
  /** How long a service retains one failed task beyond its task history, from the time of the failure. */
  evidenceRetentionMs: 7 * 24 * 3_600_000,
  /** The minimum interval between restarts of one slot's task, even with a restart delay of 0. */
  restartIntervalMsMin: 1_000,
  /** How long a replacement waits for the task that it replaces to stop. */
  taskStopWaitMs: 60_000,
  /** How long tasks stay on a drained node while another task of their service waits in vain for a node or an address. */
  drainWaitMs: 30_000,
  /**
   * How long a backup, or the last step of a volume's move, waits for a member of a replicated database.
   * A move waits as long for capacity on its target.
   */
  memberWaitMs: 300_000,
  /** How long a member of a replicated database keeps running while its health check fails. */
  unhealthyGraceMs: 300_000,
  /** The time that a node has after reconnecting to report what has become of its containers, ms. */
  findingMs: 10_000,
  /** The time within which the leader determines when the update window opens, after an update has begun. */
  windowKnownMs: 1_000,
  /** Candidate nodes that preemption compares for one group of pending tasks. */
  preemptionCandidatesMax: 256,
  /** Failures of one service on one node that the scheduler remembers, and the number of such services. */
  nodeFailuresRetained: 100,
  nodeFailingServicesRetained: 1_000,
  /** Unreadable objects that the scheduler has not reported yet. */
  schedulingFailuresRetained: 100,
  logReadRecordsMax: 500,
  /** Records between two checkpoints of a manager's journal, or bytes of them (at least the size of the last checkpoint). */
  checkpointEveryRecords: 10_000,
  checkpointEveryBytes: 64 * MiB,
  /** Records that stay in the log after a checkpoint as history, and bytes of them. */
  logTailRecordsRetained: 1_000,
  logTailBytesRetained: 32 * MiB,
  /** Commands waiting for the log before further ones are refused. */
  commandsQueuedMax: 20_000,
  /** Free disk space below which reports of nodes wait, and below which commands that add to the state are refused, bytes. */
  diskFreeForReportsBytes: 512 * MiB,
  diskFreeForCommandsBytes: 256 * MiB,
  /** Queued changes of a node's membership. The limit applies separately to clients' requests and to the node's own changes. */
  membershipChangesWaitingMax: 64,
  managersKnownMax: 1_000,
  /** Archived states of a manager. When there are more, an operator must remove some first. */
  archivedStatesMax: 8,
  /** Nodes on the ingress network, because packets are marked with their numbers in 12 bits. */
  meshNodesMax: 4_095,
  /** How long a node probes its tunnels, ms. WireGuard repeats a lost handshake every 5 s, and bus clients wait for 15 s. */
  tunnelProbeMs: 11_500,
  /** Blocked paths that one check reports; those of 20 nodes fit. */
  tunnelProblemsMax: 200,
  /** Paths that a node probes in one round; both kinds fit for 20 nodes. Beyond that, they take turns. */
  pathProbesPerRound: 40,
  /** Silent peers of each kind that a node reports. */
  silentPeersMax: 20,
  /** A node's reason why its networks fail, characters. */
  networkErrorLengthMax: 800,
  replicasMax: 100_000,
  /** Tasks of one service that can move to other nodes at the same time. */
  movesMax: 1_000,
  nameLengthMax: 63,
  /** The description of a command's sender, which may have a fingerprint and a name, characters. */
  senderLengthMax: 160,
  clientPermissionsMax: 64,
  ...leaseLimits,
  /** Requests of one client that a manager handles at the same time. */
  clientRequestsMax: 64,
  /** Messages and bytes that one client may send to a manager, as rate and burst; others are refused unread. */
  clientMessagesPerS: 5_000,
  clientMessagesBurst: 10_000,
  clientBytesPerS: 4 * MiB,
  clientBytesBurst: 16 * MiB,
  /** Rate and burst of a client's refused messages. A client that causes more is blocked for `clientBarredMs`. */
  clientRefusalsPerS: 100,
  clientRefusalsBurst: 2_000,
  clientBarredMs: 60_000,
  /** Minimum duration of a root rotation in a cluster with client programs, which renew their certificates in this time, ms. */
  clientRenewalMs: 60_000,
  /** Filters of a list, which are part of the request's head, characters. */
  clientFiltersLengthMax: 16 * KiB,
  /** Events that a manager keeps for clients, and returns in one response. */
  clientEventsRetained: 10_000,
  clientEventsPerResponse: 500,
  /** The text of an error in an event for clients, characters. */
  clientEventTextMax: 1_000,
  /** Requests with an idempotency key that the cluster keeps, and how long. */
  requestsRememberedMax: 10_000,
  requestsRememberedMs: 24 * 3_600_000,
  idempotencyKeyLengthMax: 200,
  /** The jobs of one template: those that wait or run, and all of them. Each is a stored service. */
  unfinishedJobsMax: 1_000,
  templateJobsMax: 3_000,
  jobParametersMax: 64,
  jobValuesBytesMax: 16 * KiB,
  jobKeyLengthMax: 256,
  /** Commands of `natswarm run` that are in progress at the same time, and the characters of each. */
  runsMax: 100,
  runCommandLengthMax: 128 * KiB,
  /** How often the client of a run renews its lease, and how long a renewal lasts, ms. */
  runAttendMs: 3_000,
  runDeadlineMs: 10_000,
  /** A run is removed when its client has missed this many deadlines in a row. */
  runDeadlinesMissedMax: 3,
  /** The execs, and the connections of port forwards, that one manager reports to the audit log. */
  accessReports: { burst: 200, perS: 2 },
  /** How often the port forwards of one user to one task are reported, ms. */
  forwardReportMs: 60_000,
  /** Plugins: how long one may take to be found, ms; a response, bytes; and its error, characters. */
  pluginFindMs: 5_000,
  pluginResponseBytesMax: MiB,
  pluginErrorLengthMax: 1_000,
  /**
   * The limits for secrets from drivers, in order:
   * - the requests that one driver handles at the same time;
   * - all pending requests;
   * - how long a driver may take;
   * - how long the leader lets a node wait for the response, which is less than the node's timeout;
   * - how long the leader keeps a late response.
   */
  secretCallsMax: 16,
  secretCallsPendingMax: 4_096,
  secretCallMs: 30_000,
  secretWaitMs: 8_000,
  secretRetentionMs: 10_000,
  /** A secret records the digests of this many values that rotations have replaced. */
  rotatedValuesMax: 16,
  /** Volumes of one CSI plugin that are created, attached or removed at the same time, and how long a step may take, ms. */
  volumeStepsMax: 8,
  volumeStepMs: 15_000,
  /** How long a Docker plugin may take to allocate or free a network, ms. */
  networkPluginMs: 15_000,
  /** How long a node's CSI plugin may take to mount a volume, ms. It may have to create a file system first. */
  volumeMountMs: 120_000,
  /** How long the description of a node waits for its CSI plugins, ms. */
  csiInfoMs: 1_000,
  /** All templates of one container spec, characters. */
  templateTextMax: 128 * KiB,
  /** Evaluation steps of all Go templates of one container spec; 64 characters of output count as one step. */
  templateStepsMax: 100_000,
  /** Width and precision in a template's `printf`, characters, as in Go. */
  templatePaddingMax: 1_000_000,
  /** One text field of a command (registry credentials are the longest), characters. */
  commandTextLengthMax: 64 * KiB,
  /** Regular expressions in filters: repetitions (`*`, `+`), and characters of the matched texts. */
  filterRepeatsMax: 2,
  filterAlternativesMax: 256,
  filterMatchedLengthMax: 128,
  /** Swarm-scoped events kept for `since`, as in Docker's daemon. */
  eventsRetained: 256,
  /** Task events that are retained for `since`. Tasks have many more events than other objects. */
  taskEventsRetained: 4_096,
  /** Buffered events for one slow client of /events; with more, it is disconnected. */
  eventsQueuedMax: 4_096,
  /** Engine operations (create, start) that one agent runs at the same time. */
  engineOperationsMax: 16,
  /** How long a node may keep its tasks while its engine does not respond. */
  engineGraceMsMax: 24 * 3_600_000,
  /** How long a silent node keeps its tasks by default, from its last heartbeat: about as long as Swarm waits. */
  outageGraceMs: 15_000,
  /** After this time the tasks of a node that is down are orphaned (swarm-compat §4.6). */
  orphanedAfterMs: 24 * 3_600_000,
  /** Connections to the engine for short calls. Streams, stops and pulls have their own. */
  engineConnectionsMax: 32,
  /** Containers whose last event is remembered; for others the agent inspects the container again. */
  engineEventsRetained: 4_096,
  /** Longest log frame or line in memory, bytes. */
  logFrameBytesMax: 2 * MiB,
  /** Longest line that `natswarm logs` keeps whole, bytes. */
  logLineBytesMax: 1 * MiB,
  /** Largest and smallest limit of one request for log lines, bytes. A longer line comes alone. */
  logResponseBytesMax: 256 * KiB,
  logResponseBytesMin: 8 * KiB,
  /** Log lines in transit to all clients of the API, bytes. */
  logReaderBytesMax: 16 * MiB,
  /** How long a request for log lines waits for the first one, ms. */
  logHoldMsMax: 20_000,
  /** Logs that one node reads for managers at the same time. */
  logFeedsMax: 4_096,
  /** Connections of managers' clients to the engine of one node, for the containers of its tasks. */
  tunnelsMax: 256,
  /** Execs that a daemon remembers as interrupted; it forgets the oldest first. */
  cutExecsMax: 8_192,
  /** Actors that one node lists, and all nodes together; others are only counted. */
  treeRowsMax: 1_000,
  treeRowsOfClusterMax: 20_000,
  /** Nodes that are queried for their actors at the same time. */
  treeQueriesMax: 32,
  treeTextLengthMax: 256,
  /** Results of pulls that are remembered, and how long. */
  pullsRememberedMax: 1_000,
  pullRememberedMs: 30_000,
  /** How long to wait for a registry before a local image is used. */
  pullResponseMs: 5_000,
  /** Faster failures of a registry do not count as delays. */
  pullQuickMs: 1_000,
  registriesRememberedMax: 100,
  /** The URL of an HTTP probe that a node sends for a service, characters. */
  probeUrlLengthMax: 1_024,
  /** HTTP probes that one node runs at the same time. */
  probesMax: 32,
  /** Tasks of one stopped node that are probed. Each probe starts a process. */
  stoppedTaskProbesMax: 4,
  /** The name of a program that listens on a port, characters. */
  programNameMax: 32,
  probeErrorLengthMax: 200,
  /** The timeout and the largest response of one HTTP probe. */
  probeMs: 5_000,
  probeBytesMax: MiB,
  /** Time for a routed task to respond to a probe. */
  routeProbeMs: shortenedInTests(60_000),
  /** Route probes that one proxy has open. A task that hangs occupies two, and must leave capacity for the version that fixes it. */
  routeProbesMax: 3_000,
  /** Pairs of a hostname and a path in the HTTPS proxy. */
  routesMax: 2_000,
  /** Certificates that are kept without a route. */
  unusedDomainsMax: 1_000,
  certificateOrdersMax: 8,
  /** Listening ports that a node reports for a routed task. */
  taskSocketsMax: 32,
  /** Sites that a proxy's node checks in one round, and reports in one message. */
  siteChecksMax: 120,
  siteChecksPerMessage: 40,
  /** Sites in one message to a node; one more may follow. */
  sitePageBytes: 512 * KiB,
  registryLoginsMax: 100,
  /** Images are transferred between nodes in pieces of this size, bytes. Pieces grow if a layer would have more than `imagePiecesMax`. */
  imagePieceBytes: 512 * KiB,
  imagePiecesMax: 4_096,
  /** The size of the largest pieces and requests, bytes. */
  imageChunkBytes: 4 * MiB,
  /** Layers are written to the disk and read in parts of about this size, bytes. */
  imageReadBytes: MiB,
  /** A manifest, or an index of manifests, bytes; layers of an image; and one layer, bytes. */
  imageManifestBytesMax: 4 * MiB,
  imageBlobsMax: 1_024,
  imageBlobBytesMax: 256 * 1_024 * MiB,
  /** Pieces that one node sends at the same time, and the connections for them. Further requests are refused, and retried. */
  imageSendsMax: 16,
  imageConnectionsMax: 256,
  /** A node's concurrent requests for one layer, and the nodes from which it fetches one image. */
  imageFetchesMax: 8,
  imagePeersMax: 32,
  /** How long layers stay on the disk for other nodes after their last use, ms, and the space that stays free there, bytes. */
  imageRetentionMs: 600_000,
  imageDiskFreeBytes: 1_024 * MiB,
  /** Images whose passwords a node remembers. */
  imageTicketsMax: 1_000,
  /** Nodes that the leader queries for one image at the same time, and sources that it reports to one node. */
  imageNodesQueriedMax: 64,
  imageSourcesMax: 16,
  /** Platforms of one image that nodes exchange. */
  imagePlatformsMax: 16,
  /** How long the search for an image on all nodes may take, and how long its result is cached, ms. */
  imageSearchMs: 4_000,
  imageSourcesKnownMs: 2_000,
  imagesSoughtMax: 256,
  /** Image transfers that managers have requested, and whose progress a node remembers. */
  imagePushesMax: 64,
  /** Images of which a node remembers that it has pulled or fetched them. */
  imageRecordsMax: 1_000,
  /** Images that one node lists; those whose names it reports to managers; and how long managers cache these names, ms. */
  imagesListedMax: 1_000,
  imagesNamedMax: 200,
  imageNamesKnownMs: 60_000,
  /** Approximate size of one message with assignments, bytes: it must arrive in time on a slow network. */
  assignPartBytesMax: 512 * KiB,
  /** Cached parts of one network's table, since many nodes usually need the same rows. */
  tablePartsCached: 16,
  /** An unpacked part or change of a network's table, bytes. */
  tableBytesMax: 64 * MiB,
  /** Messages and bytes that one node may send to the leader, as rate and burst; a hello counts as several messages. */
  nodeMessagesPerS: 1_000,
  nodeMessagesBurst: 4_000,
  nodeBytesPerS: 2 * MiB,
  nodeBytesBurst: 16 * MiB,
  nodeHelloMessages: 50,
  /** Tasks in one resource usage report. */
  taskUsagesSentMax: 256,
  /** Tasks in a node's response to `natswarm top`; the usage of further ones is unknown. */
  taskUsagesPerResponseMax: 5_000,
  /** Services with their own series in a node's metrics, and the length of their label values. */
  serviceSeriesMax: 500,
  serviceSeriesNameMax: 63,
  /** Services in one report of connection counts, and the highest count for one service on a node. A kernel tracks fewer connections. */
  servicesCountedMax: 256,
  connectionsMax: 10_000_000,
  /** A request for tables of networks counts as this many messages, because its response can be large. */
  nodeTablesMessages: 20,
  /** Attached containers of one node; networks and names of each. */
  attachmentsPerNodeMax: 1_000,
  attachedNetworksMax: 32,
  /** Subnets of one network: nodes have a bridge for each, and rules for each pair. */
  subnetsPerNetworkMax: 16,
  attachedNamesMax: 32,
  /** How long a node that exceeds its message rate is blocked from the bus, ms. */
  nodeBarredMs: 60_000,
  /** Heartbeats that a leader receives per second; with more nodes, each sends them less often. */
  heartbeatsPerSMax: 400,
  /** Sessions that are renewed per second to change the heartbeat interval. */
  sessionRenewalsPerS: 50,
  /** Actors of services, and of nodes, that a new leader starts in one turn of the event loop: all at once would outlast its lease. */
  actorStartsPerTurn: 16,
  /** Heartbeats of one node within this time count as one, ms. Short, because a heartbeat also requests the next assignment. */
  heartbeatEveryMsMin: 5,
  /** Bodies of a node's messages to the leader: hello and status; heartbeat and leave. */
  agentBodyBytesMax: MiB,
  agentNoteBytesMax: 32 * KiB,
  /** A node's description as JSON and a name in it, characters; entries of its lists. */
  descriptionLengthMax: 64 * KiB,
  descriptionNameMax: 256,
  descriptionListMax: 256,
  /**
   * The rate limit for changes of a node's description, in bytes: the burst, the rate (about one full description per minute), and the
   * minimum that one change costs.
   */
  descriptionChangeBytesBurst: MiB,
  descriptionChangeBytesPerS: KiB,
  descriptionChangeBytesMin: 2 * KiB,
  sessionIdLengthMax: 64,
  statusPortsMax: 128,
  /** How far times in a node's reports may be ahead of the manager's clock. */
  reportAheadMsMax: 600_000,
  helloTemplatesMax: 1_000,
  statusReportTasksMax: 1_000,
  /** Shortest time between two messages about one task's preparation, ms. */
  progressEveryMsMin: 1_000,
  /** Approximate size of one status report, bytes; a single status may need more. */
  statusReportBytesMax: 512 * KiB,
  /** Attempts to remove a container before the next full set of assignments finds it again. */
  containerRemoveTriesMax: 5,
  statusTextLengthMax: 4_096,
  logTailLinesMax: 1_000_000,
  /** Tasks whose logs one request reads at the same time, without and with `follow`. */
  logTasksAtOnceMax: 32,
  logTasksFollowedMax: 2_048,
  /** Tasks whose logs are read for all clients. With more, new requests are refused. */
  logTasksReadMax: 2_048,
  apiConnectionsMax: 4_096,
  /** Pending requests of one connection; Docker's clients do not send several. */
  pipelinedRequestsMax: 64,
  /** Streams of events and logs that are open at the same time. */
  apiStreamsMax: 128,
  /** Previews of commands and past states that are made at the same time. */
  previewsMax: 4,
  /** Events that are undone to reconstruct a past state. */
  rewoundEventsMax: 100_000,
  /** How long a client of `GET /natswarm/watch` may be behind before it is disconnected, ms. */
  watchBehindMsMax: 30_000,
  /** Unread responses of all clients of the API, bytes: the buffers of 64 connections. */
  apiUnreadBytesMax: 16 * MiB,
  /**
   * Connections that wait to be accepted; the kernel's `somaxconn` may be lower. With Node's default of 511, a client that opens a
   * thousand connections at once would block all others on a Unix socket.
   */
  listenBacklog: 4_096,
  /** Labels of a node that joins; all names and values, characters. */
  joinLabelsMax: 256,
  joinLabelsTextMax: 16 * KiB,
  /**
   * The rate limit for joining nodes. One manager admits `joinsPerS` nodes per second, unless a cluster label sets another rate.
   * The burst is the number of nodes that this rate admits in `joinBurstMs`. Further nodes wait for at most `joinWaitMsMax`.
   * That admits 250 nodes at once and 500 more within 20 s, which is enough to create a large cluster automatically.
   */
  joinsPerS: 25,
  joinBurstMs: 10_000,
  joinWaitMsMax: 20_000,
  /** All trusted roots of a node, PEM, characters; managers of one cluster. */
  rootsTextMax: 48 * KiB,
  managersMax: 64,
  /** A request to the join listener, and a response, bytes. */
  joinBodyBytesMax: 64 * KiB,
  /** The whole state, as a new manager gets it, bytes. */
  checkpointBytesMax: 2_048 * MiB - 1,
  /** Unauthenticated connections to the join listener. */
  joinConnectionsMax: 1_024,
  /** Connections to one manager's bus: all nodes of the largest cluster, and clients. */
  busConnectionsMax: 16_384,
  /** Unauthenticated connections to one manager's bus, and how many of them each address may have in any case. */
  busUnauthenticatedMax: 1_024,
  busUnauthenticatedPerAddressMin: 16,
  /** Connections of one worker to the bus of one manager; its agent has one. */
  busConnectionsPerNodeMax: 8,
  /** Subscriptions of one connection to the bus; a manager has about 20, an agent 6. */
  busSubscriptionsMax: 256,
  /** Bytes requested from the log in one read; one more record may follow. */
  logReadBytesMax: 8 * MiB,
  /** Records of a journal that wait for the disk, bytes; with more, the journal refuses further ones. */
  journalBufferBytesMax: 64 * MiB,
  /** Size of a journal's file above which the next one begins, bytes. */
  journalSegmentBytesMax: 64 * MiB,
  /** Nodes that renew their certificate at the same time during a root rotation, and the interval of these rounds, ms. */
  rotationBatchNodesMax: 30,
  rotationRoundMs: 3_000,
  /** How long the root of a cancelled rotation stays trusted, ms; and the number of such roots. */
  formerRootRetentionMs: 3_600_000,
  formerRootsMax: 8,
  /** The number of pinned keys of one manager's server, and how long an unused key stays pinned, ms. */
  pinnedKeysMax: 16,
  formerKeyRetentionMs: 3_600_000,
  /** Recorded keys of one node; how long unused ones stay, ms; and the length of one, characters. */
  issuedKeysMax: 64,
  issuedKeyRetentionMs: 120_000,
  issuedKeyTextMax: 2_048,
  /** A response of an external CA, bytes, and its timeout, ms. */
  externalCaResponseBytesMax: 256 * KiB,
  externalCaMs: 5_000,
  externalCasMax: 32,
  /** Pending DNS queries of one node's containers to other name servers, and TCP connections at one address. */
  dnsQueriesMax: 1_024,
  dnsConnectionsMax: 256,
  /**
   * The pause between repeated SSH logins, ms. `ufw limit` refuses the sixth connection in 30 s, and counts a refused one twice. So
   * attempts every 10 s or less would never end a lockout.
   */
  sshRetryMs: 11_000,

  ...volumeLimits,
  alertTargetsMax: 10,
  alertsOpenMax: 50,
} as const;
