import type { Release, StackContent } from '../../domain/model/release.ts';
import type { ResponseOf } from '../../domain/interface/operations/mod.ts';
import { compact } from '../../domain/common/compact.ts';
import { comparable } from '../../domain/releases/content.ts';
import { authorOf } from '../../domain/releases/history.ts';
import { changedFields } from './spec-diff.ts';

type Changes = ResponseOf<'release.diff'>;
type Service = StackContent['services'][number];

const timeOf = (at: number): string => new Date(at).toISOString();
const imageOf = ({ spec }: Service): string => spec.TaskTemplate.ContainerSpec.Image;

/** Returns the API view of a release, which is one deploy or rollback of a stack. */
export function releaseView(release: Release) {
  const { id, number, outcome, sender, commit, restores, meta, endedAt, content, failure, loop } =
    release;
  return compact({
    ID: id,
    Number: number,
    Outcome: outcome,
    // The release has not changed the stack: it is still fetching its images, or it ended before that was done.
    Unapplied: release.isUnapplied,
    Author: authorOf(release),
    Sender: sender,
    Commit: commit,
    // For a rollback: the number of the release that it restores.
    Restores: restores,
    CreatedAt: timeOf(meta.createdAt),
    EndedAt: endedAt === undefined ? undefined : timeOf(endedAt),
    Images: Object.fromEntries(content.services.map((one) => [one.spec.Name, imageOf(one)])),
    Warnings: release.warnings,
    RestartLoop: loop && { Service: loop.service, At: timeOf(loop.at) },
    Failure: failure && {
      // Excused: the failed services were already short of replicas and the release did not change them, so it was not rolled back.
      // Unproven: an earlier failed release may have broken one of them, so this release does not count as good either.
      ...compact({ Excused: failure.isExcused, Unproven: failure.isUnproven }),
      What: failure.what,
      Services: failure.services.map(({ name, text }) => ({ Name: name, Text: text })),
    },
  });
}

/** Lists the differences between two versions of a stack: added (`+`), changed (`~`) and removed (`-`) objects. */
export function changesBetween(from: StackContent, to: StackContent): Changes {
  return [
    ...addedNetworks(from, to),
    ...addedOrChangedServices(from, to),
    ...removedServices(from, to),
    ...rotatedFiles(from, to),
  ];
}

const sameNamedService = (content: StackContent, { spec }: Service): Service | undefined =>
  content.services.find((one) => one.spec.Name === spec.Name);

function addedNetworks(from: StackContent, to: StackContent): Changes {
  const added = to.networks.filter(({ id }) => !from.networks.some((one) => one.id === id));
  return added.map(({ spec }) => ({ Mark: '+', Text: `network ${spec.Name}`, Details: [] }));
}

function addedOrChangedServices(from: StackContent, to: StackContent): Changes {
  const networkNames = new Map(
    [...from.networks, ...to.networks].map(({ id, spec }) => [id, spec.Name]),
  );
  return to.services.flatMap((service): Changes => {
    const before = sameNamedService(from, service);
    const Text = `service ${service.spec.Name}`;
    if (!before) return [{ Mark: '+', Text: `${Text}: ${imageOf(service)}`, Details: [] }];
    const Details = changedFields(comparable(before.spec), comparable(service.spec), {
      valueLengthMax: 200,
      networkNames,
    });
    return Details.length > 0 ? [{ Mark: '~', Text, Details }] : [];
  });
}

function removedServices(from: StackContent, to: StackContent): Changes {
  const removed = from.services.filter((service) => !sameNamedService(to, service));
  return removed.map(({ spec }) => ({ Mark: '-', Text: `service ${spec.Name}`, Details: [] }));
}

/** Lists the secrets and configs (`files`) that have a new version. They are immutable, so a new version has the same name and another ID. */
function rotatedFiles(from: StackContent, to: StackContent): Changes {
  const rotated = to.files.filter(({ kind, name, id }) =>
    from.files.some((one) => one.kind === kind && one.name === name && one.id !== id),
  );
  return rotated.map(({ kind, name }) => ({
    Mark: '~',
    Text: `${kind} ${name}: another version`,
    Details: [],
  }));
}
