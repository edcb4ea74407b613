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
  const sameNamedService = (content: StackContent, { spec }: Service): Service | undefined =>
    content.services.find((one) => one.spec.Name === spec.Name);
  const networkNames = new Map(
    [...from.networks, ...to.networks].map(({ id, spec }) => [id, spec.Name]),
  );
  const services = to.services.flatMap((one): Changes => {
    const [before, Text] = [sameNamedService(from, one), `service ${one.spec.Name}`];
    if (!before) return [{ Mark: '+', Text: `${Text}: ${imageOf(one)}`, Details: [] }];
    const Details = changedFields(comparable(before.spec), comparable(one.spec), {
      valueLengthMax: 200,
      networkNames,
    });
    return Details.length > 0 ? [{ Mark: '~', Text, Details }] : [];
  });
  const removed = from.services.filter((one) => !sameNamedService(to, one));
  // `files` are the stack's secrets and configs. They are immutable, so the same name with another ID is a new version.
  const rotatedFiles = to.files.filter(({ kind, name, id }) =>
    from.files.some((one) => one.kind === kind && one.name === name && one.id !== id),
  );
  const addedNetworks = to.networks.filter(({ id }) => !from.networks.some((one) => one.id === id));
  return [
    ...addedNetworks.map(
      ({ spec }) => ({ Mark: '+', Text: `network ${spec.Name}`, Details: [] }) as const,
    ),
    ...services,
    ...removed.map(
      ({ spec }) => ({ Mark: '-', Text: `service ${spec.Name}`, Details: [] }) as const,
    ),
    ...rotatedFiles.map(
      ({ kind, name }) =>
        ({ Mark: '~', Text: `${kind} ${name}: another version`, Details: [] }) as const,
    ),
  ];
}
