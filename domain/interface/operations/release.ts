import * as v from 'valibot';
import { contentChanges } from '../../model/dependency.ts';
import { outcomes } from '../../model/release.ts';
import { shippedChoices } from '../../releases/shipped.ts';
import {
  type Definitions,
  flag,
  needs,
  objectOf,
  takes,
  text,
  texts,
  whole,
} from './definition.ts';

const optionalText = v.exactOptional(v.string());
const lines = v.array(v.string());
const specs = v.array(objectOf(), 'array of objects');
const reading = { permission: 'read', effect: 'read' } as const;
const changing = { permission: 'admin', effect: 'destroy', isRoot: true } as const;
// `needs` declares a required request field with its description, and `takes` an optional field.
const id = needs(text, 'name of the stack');

/** The fields of a release in responses. */
export const release = {
  ID: v.string(),
  Number: v.number(),
  Outcome: v.picklist(outcomes),
  /** The release has not changed the stack: it is still fetching its images, or has ended before that. */
  Unapplied: v.exactOptional(v.boolean()),
  /** The author that the client has stated, or else the sender. */
  Author: v.string(),
  Sender: optionalText,
  Commit: optionalText,
  /** The release that a rollback restores. */
  Restores: v.exactOptional(v.number()),
  CreatedAt: v.string(),
  EndedAt: optionalText,
  Images: v.record(v.string(), v.string()),
  /** Warnings about services that run on fewer nodes than intended, because too few nodes could fetch their images. */
  Warnings: v.exactOptional(lines),
  /** A service has entered a restart loop after the release had succeeded, so the default rollback skips this release. */
  RestartLoop: v.exactOptional(v.object({ Service: v.string(), At: v.string() })),
  Failure: v.exactOptional(
    v.object({
      What: v.string(),
      Services: v.array(v.object({ Name: v.string(), Text: v.string() })),
      /** The release did not change these services, and they lacked replicas before it, so its changes were not rolled back. */
      Excused: v.exactOptional(v.boolean()),
      /** An earlier failed release may have broken an excused service, so the default rollback skips this release. */
      Unproven: v.exactOptional(v.boolean()),
    }),
  ),
};
const changes = v.array(
  v.object({ Mark: v.picklist(['+', '~', '-']), Text: v.string(), Details: lines }),
);
/** A release with its progress. */
export const followedRelease = v.object({
  ...release,
  Progress: v.array(
    v.object({
      Name: v.string(),
      State: v.picklist(['done', 'waiting', 'failed']),
      Text: v.string(),
    }),
  ),
  /** What the release waits for although its services run. */
  Waiting: v.exactOptional(v.string()),
  /** What the rollback after a failure has done, and what it could not do. */
  Undone: v.exactOptional(v.object({ Steps: lines, Errors: lines })),
});
export const begun = {
  ID: v.string(),
  Number: v.number(),
  Steps: lines,
  Warnings: v.exactOptional(lines),
};
/** The moving tags whose registry was unavailable. Their services keep digests that may be outdated. */
const UnresolvedTags = v.exactOptional(lines);
export const submitter = {
  timeoutMs: takes(whole, 'it fails if its services do not run by then; default: 10 minutes'),
  detach: takes(flag, 'nobody waits for it, so another deploy waits for at most a minute'),
  author: takes(text, 'for the history'),
  key: takes(text, 'a repeated request with this key returns the same release'),
};
const stack = {
  id,
  services: needs(
    v.array(v.strictObject({ spec: objectOf(), registryAuth: v.optional(text) }), 'array'),
    'each with its `spec`, and optionally `registryAuth`. Specs refer to secrets, configs and networks by name. A spec’s `ResolveImage` is the `--resolve-image` with which the client has looked up its digest',
  ),
  networks: takes(specs, 'overlay networks to create'),
  secrets: takes(specs, 'secrets to create, or to give new content'),
  configs: takes(specs, 'the same for configs'),
  apiVersion: takes(text, 'the version of Docker’s API that the specs are in'),
  prune: takes(flag, 'remove the stack’s other services'),
  project: takes(
    text,
    'the `name` in the Compose file. Another one than that of the last deploy is refused',
  ),
  allowUnsafe: takes(
    flag,
    'accept another `project`, and the loss of the label `natswarm.protect`',
  ),
  shipped: takes(
    v.picklist(shippedChoices, 'keep or replace'),
    '`keep` or `replace` the images that were shipped since the last deploy. Without it, a return to an earlier image is refused',
  ),
  imagesFrom: takes(
    v.strictObject({ stack: text, release: v.optional(whole), services: texts }, 'object'),
    'the `services` get the exact images of their namesakes in a `release` of another `stack`; default: its last good one',
  ),
};

/** Operations on the releases of stacks (docs/releases.md). Times are in RFC 3339 format. */
export const releaseOperations = {
  'release.list': {
    ...reading,
    summary: 'the releases of each stack, the newest first, and its drift',
    http: { route: 'GET /natswarm/releases' },
    request: { stack: takes(text, 'only this stack') },
    response: v.array(
      v.object({
        ID: v.string(),
        Current: v.exactOptional(v.number()),
        /** How the stack differs from its current release. */
        Drift: changes,
        Releases: v.array(v.object(release)),
      }),
    ),
  },
  'release.get': {
    ...reading,
    summary: 'a release, and its progress',
    http: { route: 'GET /natswarm/releases/{id}' },
    request: { id: needs(text, 'ID of the release') },
    response: followedRelease,
  },
  'release.diff': {
    ...reading,
    summary: 'the differences between two releases, without the values of variables and secrets',
    http: { route: 'POST /natswarm/stacks/{id}/diff' },
    request: {
      id,
      from: takes(whole, 'default: the current release'),
      to: takes(whole, 'default: the stack as it is now'),
    },
    response: changes,
  },
  'release.submit': {
    ...changing,
    summary:
      'check a whole stack, and begin to deploy it; `AlreadyExists` while another release has not ended',
    http: { route: 'POST /natswarm/stacks/{id}/releases' },
    request: {
      ...stack,
      rollbackOnFailure: takes(flag, 'restore the stack if the release fails'),
      replace: takes(flag, 'take the place of a release that has not ended'),
      commit: takes(text, 'for the history'),
      ...submitter,
    },
    response: v.object({ ...begun, UnresolvedTags }),
  },
  'release.check': {
    summary: 'make the checks of `release.submit`, and change nothing',
    permission: 'admin',
    partOf: ['release.submit'],
    effect: 'read',
    http: { route: 'POST /natswarm/stacks/{id}/check' },
    request: stack,
    response: v.object({
      Steps: lines,
      Warnings: v.exactOptional(lines),
      UnresolvedTags,
      /** The image that each service would get, by the service's name. */
      Images: v.exactOptional(
        v.record(v.string(), v.object({ Image: v.string(), Platforms: v.optional(v.unknown()) })),
      ),
      /** What would happen to each existing secret's value, by its name. It is empty for a client that may not call `release.submit`. */
      Secrets: v.exactOptional(v.record(v.string(), v.picklist(contentChanges))),
    }),
  },
  'release.wait': {
    summary:
      'take or keep a place in the queue of a stack’s deploys, for 15 s. Submit when `Ahead` is 0 and no `Release` is unfinished',
    permission: 'admin',
    forStack: 'ship',
    partOf: ['stack.ship', 'stack.restart'],
    effect: 'change',
    http: { route: 'POST /natswarm/stacks/{id}/wait' },
    request: {
      id,
      key: needs(text, 'that of the later `release.submit`'),
      isShip: takes(
        flag,
        'the turn is for `stack.ship` or `stack.restart`, which also wait for a detached release',
      ),
    },
    response: v.object({
      Ahead: v.number(),
      Release: v.exactOptional(v.number()),
      Author: optionalText,
    }),
  },
  'release.attend': {
    summary:
      'say that the submitter still waits for a release. Repeat it every 10 s: after 30 s without it, the release counts as detached',
    permission: 'admin',
    partOf: ['release.submit', 'release.rollback'],
    effect: 'change',
    http: { route: 'POST /natswarm/releases/{id}/attend' },
    request: { id: needs(text, 'ID of the release') },
    response: v.object({}),
  },
  'release.rollback': {
    ...changing,
    summary: 'begin a release that restores an earlier one',
    http: { route: 'POST /natswarm/stacks/{id}/rollback' },
    request: {
      id,
      to: takes(whole, 'default: the last version that ran well'),
      ignoreImages: takes(flag, 'do not check or fetch its images first'),
      dryRun: takes(flag, 'only check it, and return `Restores`, `Changes` and `Warnings`'),
      ...submitter,
    },
    response: v.object({
      ...v.partial(v.object(begun)).entries,
      Restores: v.number(),
      Changes: changes,
    }),
  },
} satisfies Definitions;
