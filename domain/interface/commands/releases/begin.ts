/** Begins a release (one deploy or rollback of a stack) that has been decided, either at once or after its images are fetched. */
import { limits } from '../../../common/limits.ts';
import type { Release, ReleaseRequest, ServiceNodes } from '../../../model/release.ts';
import { printableLine } from '../../../common/printable.ts';
import { compact } from '../../../common/compact.ts';
import { fetchingOf, queueOf, trimHistory, unfinishedOf } from '../../../releases/history.ts';
import { baselineOf } from '../../../releases/interim.ts';
import { servicesToFetch, templatesToFetch } from '../../../releases/likely-nodes.ts';
import { ownRegistriesOf } from '../../../releases/own-registries.ts';
import { failUnapplied } from '../../../releases/plan-fetch.ts';
import { endRelease, failureOf } from '../../../releases/plan-release.ts';
import type { Standing } from '../../../releases/standing.ts';
import { type Change, patchOf } from '../../../store/changes.ts';
import type { View } from '../../../store/view.ts';
import type { Decision } from '../command.ts';
import { nameIn } from './deploy.ts';
import { Draft } from './draft.ts';
import { addRelease, type OwnFields } from './record.ts';

/** The fields of a deploy or rollback request that concern the release itself. */
export interface Submitter {
  /** The name of the stack. */
  readonly id: string;
  readonly author?: string | undefined;
  readonly key?: string | undefined;
  readonly via?: string | undefined;
  readonly replace?: boolean | undefined;
  readonly timeoutMs?: number | undefined;
  readonly ignoreImages?: boolean | undefined;
  /** The API adds `imageError` to a service whose registry has refused its tag, or has lost it. */
  readonly services?: readonly { readonly spec: object; readonly imageError?: unknown }[];
  /** The release that has fetched its images for this request. Only the leader sets it. */
  readonly fetched: string;
}

export interface Decided {
  readonly command: ReleaseRequest['command'];
  /** The draft with the changes to the stack's objects. */
  readonly draft: Draft;
  /** The fields of the new release's record. */
  readonly releaseFields: OwnFields;
  readonly steps: readonly string[];
}

const defaultTimeoutMs = 600_000;

/** Makes a client's text safe to store and print. Returns undefined for an empty one. */
export const shortText = (text: string | undefined): string | undefined =>
  text ? printableLine(text.slice(0, limits.senderLengthMax)) : undefined;

/**
 * Reports whether the changes fit into one transaction with a safe margin. Otherwise the release does not wait for images: a record
 * that may be too large must be refused at once, while its client can still deploy the services one by one.
 */
const surelyFits = (changes: readonly Change[]): boolean =>
  changes.length < limits.transactionChangesMax / 2 &&
  JSON.stringify(changes).length < limits.transactionBytesMax / 2;

const imageErrorsOf = ({ services = [] }: Submitter): readonly Standing[] =>
  services.flatMap(({ spec, imageError: text }) =>
    typeof text === 'string' ? { name: nameIn(spec), state: 'failed', text } : [],
  );

/** Returns the fields of a release that has not changed the stack, because it waits for its images or could not get them. */
const unappliedFields = ({ commit, restores, isShip, content }: OwnFields): OwnFields => ({
  ...compact({ commit, restores, isShip }),
  content: { ...content, files: [] },
  isUnapplied: true,
});

/** Returns the images to fetch first, and on which nodes. A rollback has services to repair, so it skips the images of job templates. */
const imagesToFetch = (
  view: View,
  stack: string,
  { content, restores }: OwnFields,
  now: number,
): readonly ServiceNodes[] => [
  ...servicesToFetch(view, stack, content, now),
  ...(restores === undefined ? templatesToFetch(view, content, now) : []),
];

/**
 * Returns the decision that adds the release. `draft` has the changes to the stack. In `releaseFields`,
 * `restores` marks a rollback and `isRepeat` a release that changes nothing. The cases, in order:
 * - The request is being decided again after its images were fetched: the waiting release and the stack's changes are applied.
 * - The API has reported an unavailable image: a failed release is recorded, and the stack stays as it is.
 * - No node needs to fetch an image, or the changes may be too large for a transaction: the stack's changes are applied at once.
 * - Otherwise the stack stays as it is for now. A waiting release stores the request, which is decided again after the fetch.
 */
export function beginRelease(
  view: View,
  given: Submitter,
  { command, draft, releaseFields, steps }: Decided,
): Decision {
  const { ctx } = draft;
  const { timeoutMs = defaultTimeoutMs } = given;
  const deadline = ctx.now + timeoutMs;
  const warnings = [...new Set(draft.warnings)];
  const resultOf = ({ id, number }: Release): object => ({ id, number, steps, warnings });
  // The draft's changes to the release history. They are stored even if its changes to the stack are not applied.
  const historyChanges = draft.changes.filter(
    ({ kind, op }) => kind === 'release' && op !== 'delete',
  );
  const unfinished = unfinishedOf(view, given.id);
  if (unfinished) draft.apply(endRelease(unfinished, 'replaced', ctx.now));

  const { content, isRepeat, restores, work } = releaseFields;
  const needsImages = !isRepeat && !given.ignoreImages;
  // Images from a registry that this release itself starts cannot be fetched in advance.
  const ownRegistries = needsImages ? ownRegistriesOf(view, draft.view, content) : [];
  const appliedFields = {
    ...releaseFields,
    ...(work && { work: { ...work, timeoutMs } }),
    deadline,
    ...(ownRegistries.length > 0 && { ownRegistries }),
  };

  // Case 1: this is the second decision of a request, after the fetch. The waiting release is applied instead of adding another.
  const fetched = view.get('release', given.fetched);
  if (fetched) {
    const endOfFetch = { isUnapplied: undefined, fetch: undefined, request: undefined };
    draft.apply(patchOf('release', fetched.id, { ...appliedFields, ...endOfFetch }));
    draft.apply(...trimHistory(draft.view, given.id));
    return { changes: draft.changes, result: resultOf(fetched) };
  }

  // Case 2: an image is unavailable. The failure is recorded, so that the rollback of `deploy || rollback` changes nothing.
  const errors = imageErrorsOf(given);
  if (errors.length > 0) {
    const refused = new Draft(view, ctx);
    refused.apply(...historyChanges);
    const failed = addAndPassQueue(refused, given, unappliedFields(releaseFields));
    refused.apply(...failUnapplied(failed, failureOf('could not get the image', errors), ctx.now));
    return { changes: refused.changes, result: resultOf(failed) };
  }

  // Case 3: the release is applied at once. `likelyNodes` has, for each changed image, the nodes that should fetch it first.
  const release = addAndPassQueue(draft, given, appliedFields);
  const changedImages = needsImages ? imagesToFetch(view, given.id, releaseFields, ctx.now) : [];
  const likelyNodes = changedImages.filter(
    ({ serviceId }) => !ownRegistries.some((one) => one.serviceId === serviceId),
  );
  if (likelyNodes.length === 0 || !surelyFits(draft.changes))
    return { changes: draft.changes, result: resultOf(release) };

  // Case 4: images are fetched first, so the draft was only a dry run. The history and the request are stored, to decide it again later.
  const waiting = new Draft(view, ctx);
  waiting.apply(...historyChanges);
  const isFirst = !content.services.some(({ id }) => view.service(id));
  const unapplied = addAndPassQueue(waiting, given, {
    ...unappliedFields(releaseFields),
    likelyNodes,
    fetch: { until: deadline, progress: [], ...(isFirst && { isFirst }) },
    request: {
      command,
      json: JSON.stringify({ ...given, to: restores, by: ctx.sender }),
      baseline: baselineOf(view, draft.view, given.id),
    },
  });
  return { changes: waiting.changes, rehearsed: draft.changes, result: resultOf(unapplied) };
}

/**
 * Adds a release to the draft, and ends any release of the stack that is still fetching its images.
 * The queue of waiting deploys is stored on the stack's newest release, so it is copied to the added release.
 */
function addAndPassQueue(draft: Draft, given: Submitter, own: OwnFields): Release {
  const { now, sender } = draft.ctx;
  const fetching = fetchingOf(draft.view, given.id);
  if (fetching) draft.apply(endRelease(fetching, 'replaced', now));
  const waiters = queueOf(draft.view, given.id, now).filter(
    ({ key }) => key !== shortText(given.key),
  );
  const release = addRelease(draft, given.id, {
    ...compact({
      author: shortText(given.author),
      key: shortText(given.key),
      sender: shortText(given.via || sender),
    }),
    ...own,
  });
  // A waiting deploy would undo a rollback or a replacement, so it is marked as overtaken, and then refused.
  // A key's rollback overtakes only ships, because a key must not cancel an administrator's deploy.
  const overtakes = given.replace || own.restores !== undefined;
  const queue = waiters.map((one) =>
    overtakes && (one.isShip || !own.isShip) ? { overtakenBy: release.number, ...one } : one,
  );
  if (queue.length > 0) draft.apply(patchOf('release', release.id, { queue }));
  return release;
}

/** Returns the body with which a release's request is sent again after the fetch. */
export const resumedBody = (releaseId: string, { json }: ReleaseRequest): object => ({
  ...(JSON.parse(json) as object),
  fetched: releaseId,
});
