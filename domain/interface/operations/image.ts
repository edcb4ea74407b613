import * as v from 'valibot';
import {
  changed,
  type Definitions,
  flag,
  list,
  needs,
  lenientFor,
  takes,
  text,
  texts,
} from './definition.ts';

const ofNode = {
  NodeID: v.string(),
  Hostname: v.string(),
  Error: v.exactOptional(v.string()),
} as const;
const imagesOfNodes = v.array(
  v.object({
    ...ofNode,
    Images: v.array(
      v.object({ Name: v.string(), ID: v.string(), Size: v.number(), Created: v.number() }),
    ),
    More: v.number(),
  }),
);
/** Identifies one build of an image, so that all nodes get the same one even if its name is reused. */
const pin = v.object({
  id: v.pipe(v.string(), v.regex(/^sha256:[0-9a-f]{64}$/)),
  key: v.pipe(v.string(), v.regex(/^[0-9a-f]{64}$/)),
});
const push = v.object({
  ...ofNode,
  State: v.picklist(['here', 'fetching', 'failed']),
  Percent: v.number(),
  From: v.array(v.string()),
  Pin: v.exactOptional(pin),
  /** A node did not respond, so the failure may pass. */
  Temporary: v.exactOptional(v.boolean()),
});
const login = v.object({ ID: v.string(), Username: v.string(), UpdatedAt: v.string() });

const nodes = takes(texts, 'IDs or hostnames; default: all that are ready');
const registry = needs(text, 'the registry’s host');

/** Operations on the nodes' images, and on registry logins (docs/images.md). */
export const imageOperations = {
  'image.list': {
    ...lenientFor('socket'),
    summary: 'the images of all nodes',
    effect: 'read',
    http: { route: 'GET /natswarm/images' },
    request: {},
    response: imagesOfNodes,
  },
  'image.prune': {
    ...lenientFor('socket'),
    summary: 'remove the unused images that natswarm has added to nodes',
    effect: 'destroy',
    http: { route: 'POST /natswarm/images/prune', isCapitalized: true },
    request: { nodes, dryRun: takes(flag, 'only list them') },
    response: imagesOfNodes,
  },
  'image.push': {
    summary:
      'distribute an image to nodes. Repeat it, with each returned `Pin`, until no `State` is `fetching`',
    permission: 'admin',
    effect: 'change',
    ignoresUnknown: 'http',
    http: { route: 'POST /natswarm/images/push', isCapitalized: true },
    request: {
      image: needs(text, 'the name of an image that was built or loaded on a node'),
      nodes,
      pins: takes(
        v.array(pin, 'array'),
        'the `Pin` values of the previous response, to keep the same build',
      ),
    },
    response: v.array(push),
  },
  'registry.list': {
    ...list('registry logins', login),
    ...lenientFor('admin'),
    http: { route: 'GET /natswarm/registries' },
  },
  'registry.login': {
    ...lenientFor('admin'),
    summary: 'verify and store the swarm’s credential for the registry `id`',
    effect: 'change',
    http: { route: 'POST /natswarm/registries/login' },
    request: {
      id: registry,
      username: needs(text, 'the user of the registry'),
      password: needs(text, 'the password or access token'),
    },
    response: changed,
  },
  'registry.logout': {
    ...lenientFor('admin'),
    summary: 'remove the credential for the registry `id`',
    effect: 'destroy',
    http: { route: 'POST /natswarm/registries/logout' },
    request: { id: registry },
    response: changed,
  },
} satisfies Definitions;
