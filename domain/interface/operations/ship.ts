import * as v from 'valibot';
import { teamsLevel } from '../../store/format/levels.ts';
import { type Definitions, needs, takes, text, texts, whole } from './definition.ts';
import { begun, followedRelease, release, submitter } from './release.ts';

const id = needs(text, 'name of the stack');
const { detach: _, ...sender } = submitter;
const shipping = {
  permission: 'admin',
  forStack: 'ship',
  effect: 'destroy',
  feature: [teamsLevel, 'ships'],
  response: v.object(begun),
} as const;
/** The most images or services in one request. Each image costs a request to its registry. */
const namesMax = 100;
const tooMany = `array of at most ${namesMax}`;

/** The operations of the permissions `view:STACK` and `ship:STACK` (docs/keys.md). */
export const shipOperations = {
  'stack.status': {
    summary: 'a stack’s services and releases, without variables or arguments',
    permission: 'read',
    forStack: 'view',
    partOf: ['stack.ship', 'stack.rollback', 'stack.restart'],
    effect: 'read',
    http: { route: 'GET /natswarm/stacks/{id}/status' },
    request: { id, release: takes(text, 'ID of a release whose progress to return') },
    response: v.object({
      ID: v.string(),
      /** The `name` in the Compose file, and the Git commit, of the last full deploy. */
      Project: v.exactOptional(v.string()),
      Commit: v.exactOptional(v.string()),
      Protected: v.boolean(),
      Current: v.exactOptional(v.number()),
      /** The release from which other stacks take images. */
      LastGood: v.exactOptional(v.number()),
      Services: v.array(
        v.object({
          Name: v.string(),
          Image: v.string(),
          /** Present for a marked service: the repository of the images that it accepts. */
          ShipRepository: v.exactOptional(v.string()),
          State: v.picklist(['done', 'waiting', 'failed']),
          Text: v.string(),
        }),
      ),
      Releases: v.array(v.object(release)),
      Release: v.exactOptional(followedRelease),
    }),
  },
  'stack.ship': {
    ...shipping,
    summary:
      'begin a release that replaces the images of marked services, and restores them if it fails; `AlreadyExists` while another release has not ended',
    http: { route: 'POST /natswarm/stacks/{id}/ship' },
    request: {
      id,
      images: takes(
        v.pipe(
          v.array(v.strictObject({ image: text, service: v.optional(text) }), 'array'),
          v.maxLength(namesMax, tooMany),
        ),
        'each with its `image`, and optionally its `service`; default: the marked services of that repository',
      ),
      from: takes(text, 'take the images of this stack’s last good release instead'),
      ...sender,
    },
    needsOneOf: ['images', 'from'],
  },
  'stack.rollback': {
    ...shipping,
    summary: 'begin a release that restores the images of marked services from an earlier one',
    http: { route: 'POST /natswarm/stacks/{id}/ship-rollback' },
    request: { id, to: takes(whole, 'default: the last version that ran well'), ...sender },
  },
  'stack.restart': {
    ...shipping,
    summary: 'begin a release that replaces the tasks of marked services, and runs no job',
    http: { route: 'POST /natswarm/stacks/{id}/restart' },
    request: {
      id,
      names: takes(
        v.pipe(texts, v.maxLength(namesMax, tooMany)),
        'the services; default: all marked ones',
      ),
      ...sender,
    },
  },
} satisfies Definitions;
