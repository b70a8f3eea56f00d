// The cluster as one value, built from records in order. A record is an event of the server, or what a look at its REST
// interface found ({kind: 'seen'}). The present is all records; the past is fewer of them, so both are drawn alike.
//
// apply() changes the model in place, because copying 5,000 nodes for each event would be too slow. What a copy of the
// model shares with the original is replaced before it changes: `epoch` says to which of them a node or service belongs.
// Views are not drawn again while `edits` is the same: then nothing but links has changed.

let epochs = 0, edits = 0;

export const emptyModel = () => ({
  t: 0,
  epoch: ++epochs,
  edits: ++edits,
  isSimulated: null,
  knowsServices: false, // Events do not tell of those that were deployed before them.
  voters: [],
  nodes: new Map(),
  cuts: new Set(),
  services: new Map(),
  claims: [],
  overlap: null,
  logs: new Map(),
});

/** A copy that can be changed without changing the original, nor the other way round. */
export function split(model) {
  const copy = {
    ...model,
    epoch: ++epochs,
    nodes: new Map(model.nodes),
    cuts: new Set(model.cuts),
    services: new Map(model.services),
    logs: new Map(model.logs),
  };
  model.epoch = ++epochs;
  return copy;
}

function own(model, map, name, fresh) {
  let item = map.get(name);
  if (item?.epoch !== model.epoch) {
    item = { ...fresh, ...item, epoch: model.epoch };
    if (item.on) item.on = new Map(item.on);
    map.set(name, item);
  }
  return item;
}

export const link = (from, to) => `${from} ${to}`;
const editNode = (model, name, change) =>
  Object.assign(own(model, model.nodes, name, { name, status: 'ready', availability: 'active' }), change);
const total = (numbers) => {
  let sum = 0;
  for (const number of numbers) sum += number;
  return sum;
};

function editService(model, name, change = {}) {
  const fresh = {
    name,
    look: model.services.has(name) ? 0 : unusedLook(model.services),
    wanted: 0,
    runs: 0,
    starting: 0,
    pending: 0,
    reason: '',
    mode: 'replicated',
    on: new Map(),
  };
  return Object.assign(own(model, model.services, name, fresh), change);
}

const LOOKS = 7; // colours

function unusedLook(services) {
  if (services.size >= LOOKS) return services.size % LOOKS;
  const used = new Set([...services.values()].map((service) => service.look));
  let look = 0;
  while (used.has(look)) look++;
  return look;
}

/** How many replicas run and wait, after `on` or `wanted` has changed. */
function count(service) {
  service.runs = total(service.on.values());
  service.pending = Math.max(0, service.wanted - service.runs);
  if (!service.pending) service.reason = '';
}

function countTasks(model, { service, runs }, sign) {
  if (!model.services.has(service) && sign < 0) return;
  const changed = editService(model, service);
  for (const [node, first, last] of runs ?? []) {
    const left = (changed.on.get(node) ?? 0) + sign * (last - first + 1);
    if (left > 0) changed.on.set(node, left);
    else changed.on.delete(node);
    const { load } = model.nodes.get(node) ?? {}; // until the next look, which counts the slots of each replica
    if (load != null) editNode(model, node, { load: Math.max(0, load + sign * (last - first + 1)) });
  }
  count(changed);
}

const started = (model, { data }) => countTasks(model, data, 1);
const ended = (model, { data }) => countTasks(model, data, -1);

const changes = {
  'leader-elected'(model, { node, term, t_ns }) {
    for (const name of model.voters) {
      if (name === node || hears(model, node, name)) {
        editNode(model, name, { term, role: name === node ? 'leader' : 'follower' });
      }
    }
    model.claims = [...model.claims.filter((claim) => claim.node !== node), { node, term, since: t_ns }];
  },
  'leader-stepped-down'(model, { node, t_ns }) {
    const newer = model.claims.find((claim) => claim.node !== node);
    if (newer) model.overlap = { old: node, now: newer.node, lasted: t_ns - newer.since, until: t_ns };
    if (model.nodes.has(node)) editNode(model, node, { role: 'follower' });
    model.claims = model.claims.filter((claim) => claim.node !== node);
  },
  'membership-changed'(model, { data }) {
    model.voters = data.voters;
  },
  'node-added'(model, { data, seq }) {
    const role = (data.votes ?? model.voters.includes(data.name)) ? 'follower' : 'worker';
    editNode(model, data.name, {
      role,
      ...model.nodes.get(data.name),
      epoch: model.epoch,
      addedBy: seq, // A later node can have the same name.
      capacity: data.capacity,
      status: 'ready',
    });
  },
  'node-removed'(model, { data }) {
    model.nodes.delete(data.name);
    model.logs.delete(data.name);
    model.cuts = new Set([...model.cuts].filter((cut) => !cut.split(' ').includes(data.name)));
  },
  'node-down': (model, { data }) => editNode(model, data.name, { status: 'down' }),
  'node-degraded': (model, { data }) => editNode(model, data.name, { health: 'degraded' }),
  'node-broken': (model, { data }) => editNode(model, data.name, { health: 'broken' }),
  'node-healthy': (model, { data }) => editNode(model, data.name, { health: undefined }),
  'node-ready': (model, { data }) => editNode(model, data.name, { status: 'ready' }),
  'node-crashed'(model, { data }) {
    editNode(model, data.name, { accessible: false });
    model.claims = model.claims.filter((claim) => claim.node !== data.name);
  },
  'node-started': (model, { data }) => editNode(model, data.name, { accessible: true, role: 'follower' }),
  'node-paused': (model, { data }) => editNode(model, data.name, { isPaused: true }),
  'node-resumed': (model, { data }) => editNode(model, data.name, { isPaused: false }),
  'node-updated': (model, { data }) => editNode(model, data.name, { availability: data.availability }),
  'link-cut'(model, { data }) {
    model.cuts.add(link(data.source, data.target));
  },
  'link-restored'(model, { data }) {
    model.cuts.delete(link(data.source, data.target));
  },
  'service-set': (model, { data }) =>
    count(editService(model, data.service, { wanted: data.replicas, version: data.version })),
  'service-scaled': (model, { data }) => count(editService(model, data.service, { wanted: data.replicas })),
  'service-update': (model, { data }) => editService(model, data.service, { update: data.state }),
  'replica-exited'(model, { data }) {
    if (model.services.has(data.service) && data.exit_code !== 0) {
      editService(model, data.service, {
        reason: `a replica exited${data.exit_code == null ? '' : ` with code ${data.exit_code}`}`,
      });
    }
  },
  'stack-set'(model, { data }) {
    for (const name of data.services) if (model.services.has(name)) editService(model, name, { stack: data.stack });
  },
  'service-removed'(model, { data }) {
    model.services.delete(data.service);
  },
  'tasks-placed': started,
  'tasks-lost': ended,
  'tasks-stopped': ended,
  'tasks-ended': ended,
  'tasks-preempted': ended,
  begin(model, { voters, nodes = [], knowsServices }) {
    Object.assign(model, { voters, knowsServices });
    for (const { id, ...known } of nodes) {
      editNode(model, id, { ...known, role: voters.includes(id) ? 'follower' : 'worker' });
    }
  },
  answered(model, { data }) {
    if (model.services.has(data.name)) editService(model, data.name, { version: data.version });
  },
  'service-waits'(model, { data }) {
    if (model.services.has(data.service)) editService(model, data.service, { reason: data.reason });
  },
  'election-started'(model, { node, term }) {
    if (model.nodes.has(node)) editNode(model, node, { role: 'candidate', term });
  },
  'vote-granted'(model, { node, term }) {
    if (model.nodes.has(node)) editNode(model, node, { role: 'follower', term });
  },
  committed(model, { node, data }) {
    if (model.nodes.has(node)) editNode(model, node, { commit: data.index });
  },
  nodes(model, { results }) {
    const present = new Set(results.map(({ id }) => id));
    for (const name of model.nodes.keys()) if (!present.has(name)) model.nodes.delete(name);
    for (const node of results) {
      node.stats
        ? seeNode(model, node)
        : editNode(model, node.id, { ...node, role: node.votes ? 'follower' : 'worker' });
    }
  },
  seen,
};

function seeNode(model, { id, address, accessible, status, stats = {} }) {
  const isStopped = stats.state === 'FAILED'; // a node that does not answer may only be busy
  editNode(model, id ?? stats.id ?? address, {
    address,
    accessible: !isStopped,
    isPaused: accessible === false && !isStopped,
    ...(status && { status }),
    ...(accessible !== false && {
      role: stats.state?.toLowerCase(),
      term: stats.term,
      capacity: stats.capacity,
      load: stats.load,
      commit: stats.commit_index,
      last: stats.last_index,
      availability: stats.availability ?? 'active',
      labels: stats.labels,
      leader: stats.leader,
    }),
  });
}

/** What a look at the server found: it corrects what was concluded from events, and adds terms, logs and reasons. */
function seen(model, { stats, logs }) {
  const isWhole = stats.node_count === stats.nodes.length; // of a large cluster, /stats has the first hundred nodes
  const names = new Map(isWhole ? [] : [...model.nodes.values()].map((node) => [node.address, node.name]));
  for (const node of stats.nodes) {
    names.set(node.address, node.id ?? node.stats?.id ?? node.address);
    seeNode(model, node);
  }
  const nameOf = (address) => names.get(address) ?? address;
  if (isWhole) {
    const present = new Set(names.values());
    for (const name of model.nodes.keys()) if (!present.has(name)) model.nodes.delete(name);
  }
  model.cuts = new Set();
  for (const [from, row] of Object.entries(stats.connections)) {
    for (const to in row) if (!row[to]) model.cuts.add(link(nameOf(from), nameOf(to)));
  }
  model.claims = stats.leader_claims.filter((claim) => claim.current).map((claim) => ({
    node: nameOf(claim.address),
    term: claim.term,
    since: claim.since * 1e9,
  }));
  for (const [name, log] of Object.entries(logs ?? {})) model.logs.set(name, log);
  model.isSimulated = stats.is_simulated ?? true;
  if (stats.data_age_s === null) return; // no node has said who votes, and what is deployed
  if (isWhole) model.voters = votersIn(stats);
  model.knowsServices = true;
  const kept = new Set(stats.services.map((service) => service.name));
  for (const name of model.services.keys()) if (!kept.has(name)) model.services.delete(name);
  for (const found of stats.services) {
    const on = new Map(
      Object.entries(found.load_distribution).map(([address, replicas]) => [nameOf(address), replicas]),
    );
    editService(model, found.name, {
      on,
      wanted: found.replicas,
      runs: found.placed,
      starting: found.placed - (found.running ?? found.placed),
      pending: found.pending,
      reason: found.reason ?? '',
      mode: found.mode,
      runtime: found.runtime,
      version: found.version,
      completed: found.completed,
      givenUp: found.given_up,
      isStopped: Boolean(found.is_stopped),
      isSuspended: Boolean(found.is_suspended),
      stack: found.stack,
      restarts: found.restarts ?? 0,
      usage: found.usage,
      standbys: found.standbys,
      ...(found.update && { update: found.update.state }),
    });
  }
}

export function apply(model, record) {
  changes[record.kind]?.(model, record);
  if (!record.kind.startsWith('link-')) model.edits = ++edits;
  model.t = Math.max(model.t, record.t_ns);
  return model;
}

// -- what follows from a model -------------------------------------------------------------------------------

export const hears = (model, from, to) => !model.cuts.has(link(from, to));
export const areLinked = (model, a, b) => hears(model, a, b) && hears(model, b, a);
export const nameOf = (model, address) =>
  [...model.nodes.values()].find((node) => node.address === address)?.name ?? address;
export const votersOf = (model) => model.voters.filter((name) => model.nodes.has(name));
export const votersIn = (stats) =>
  stats.nodes.filter(({ votes, stats: node }) => votes ?? (node.state && !['WORKER', 'LEARNER'].includes(node.state)))
    .map((node) => node.id);

/** Of the nodes that claim to lead, the one with the highest term: only it can decide. */
export const leaderOf = (model) =>
  model.claims.reduce((best, claim) => (claim.term > (best?.term ?? -1) ? claim : best), null);

/** Whether it can talk to none of the other voters. */
export function isIsolated(model, name) {
  const others = votersOf(model).filter((other) => other !== name);
  return model.cuts.size > 0 && others.length > 0 &&
    others.every((other) => !areLinked(model, name, other));
}

/** How a voter is doing, in one word. */
export function stateOf(model, name) {
  const claim = model.claims.find((one) => one.node === name);
  const node = model.nodes.get(name);
  if (node.accessible === false) return 'stopped';
  if (node.isPaused) return 'paused';
  if (claim) return claim === leaderOf(model) ? 'leader' : 'stale';
  if (node.status === 'down') return 'down';
  if (isIsolated(model, name)) return 'isolated';
  return node.role === 'candidate' ? 'candidate' : 'follower';
}

/** The size of the largest group around one voter that it can talk to: without a majority there, nobody can be elected. */
export function largestGroup(model) {
  const voters = votersOf(model);
  return Math.max(
    0,
    ...voters.map((name) => voters.filter((other) => other === name || areLinked(model, name, other)).length),
  );
}
