import { createHash } from 'node:crypto';
import { existsSync, readdirSync, type Stats, statSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import type { ApiService } from '../../domain/model/docker-api.ts';
import { isWithin } from '../../domain/orchestration/volume-placement/directories.ts';
import { type ComposeMount, pathOfMount, pathWithin, realPath } from './project-path.ts';
import type { ComposeService } from '../translate/service.ts';

/* Project files that a service only reads are sent as configs, so that any node can run it. */

export const fileBytesMax = 256 * 1_024;
/** Limits for all project files that are sent to a remote swarm, because a release is a single record of the state log. */
export const sentMax = { files: 200, bytes: 1_024 * 1_024 } as const;

export interface ProjectPlace {
  readonly stack: string;
  readonly projectDir: string;
}

/** The project's configs and secrets, to which files are added. */
export interface Contents {
  readonly configs: Record<string, object>;
  readonly secrets: Record<string, object>;
}

export interface ProjectFile {
  readonly path: string;
  readonly target: string;
  readonly stats: Stats;
}

/** Reports whether a file is world-readable. */
export const isPublic = ({ mode }: Stats): boolean => (mode & 0o004) !== 0;

/** Reports whether the deployed service has this mount as a bind mount. */
export function isBound(
  deployed: ApiService | undefined,
  mount: ComposeMount,
  projectDir: string,
): boolean {
  const [path, inProject] = [pathOfMount(mount), pathWithin(projectDir, mount)];
  return (deployed?.Spec.TaskTemplate.ContainerSpec?.Mounts ?? []).some(
    ({ Source = '', Target }) =>
      Source === path || (Target === mount.target && Source.endsWith(`/${inProject}`)),
  );
}

/** Doubles each dollar sign, so that a stack file does not interpolate it. */
export const escaped = (text: string): string => text.replaceAll('$', () => '$$');

/** Returns the mode in octal, without the write bits of group and others, which depend on the umask of the checkout. */
const portableMode = (mode: number): string => (mode & 0o755).toString(8);

const metadataName = /^(?:\.DS_Store|Thumbs\.db|desktop\.ini)$|:Zone\.Identifier$/i;

/** Reports whether macOS or Windows created the file for its own use. `._NAME` counts only next to `NAME`, whose attributes it holds. */
export function isMetadataFile(path: string, exists: (path: string) => boolean): boolean {
  const name = basename(path);
  const described = name.replace(/^\._/, '');
  if (metadataName.test(described)) return true;
  return described !== name && exists(join(dirname(path), described));
}

/**
 * Returns the service with the files mounted as configs, and adds their definitions to `contents`. A file that is not world-readable
 * becomes a secret instead, because the API shows the content of configs.
 */
export function withFiles(
  service: ComposeService,
  files: readonly ProjectFile[],
  { stack, projectDir }: ProjectPlace,
  contents: Contents,
): ComposeService {
  const uses = { configs: [...(service.configs ?? [])], secrets: [...(service.secrets ?? [])] };
  for (const { path, target, stats } of files) {
    const inProject = pathWithin(projectDir, { type: 'bind', source: escaped(path) });
    const hash = createHash('sha256').update(`${stack}/${inProject}`).digest('hex');
    // The name has at most 63 characters. The hash keeps files with the same base name apart, and is the same in every checkout.
    const name = `${`${stack}_${basename(path)}`.replaceAll(/[^\w-]/g, '-').slice(0, 54)}-${hash.slice(0, 8)}`;
    const kind = isPublic(stats) ? 'configs' : 'secrets';
    // the swarm refuses empty content, but not a template that yields nothing
    const content =
      stats.size > 0 ? { file: escaped(path) } : { content: '{{""}}', template_driver: 'golang' };
    contents[kind][name] = { name, ...content };
    const owner = kind === 'secrets' && { uid: `${stats.uid}`, gid: `${stats.gid}` };
    uses[kind].push({ source: name, target, mode: portableMode(stats.mode), ...owner });
  }
  const filled = Object.entries(uses).filter(([, all]) => all.length > 0);
  return { ...service, ...Object.fromEntries(filled) };
}

/** A mount's files, or why they cannot be sent. */
export type FilesToSend =
  { readonly files: readonly ProjectFile[] } | { readonly obstacle: string };

/**
 * Returns the files below a mount's source, without metadata files, or the reason why they cannot be sent.
 * @param skipped The directories that are mounted in another way.
 */
export function filesOf(
  mount: ComposeMount,
  projectDir: string,
  skipped: readonly string[],
): FilesToSend {
  const root = pathOfMount(mount);
  const files: ProjectFile[] = [];
  // The loop also visits the entries that it appends, and so walks the whole tree.
  const paths = [root];
  for (const path of paths) {
    if (paths.length > sentMax.files * 2)
      return { obstacle: `it has more than ${sentMax.files} files` };
    const stats = statSync(path, { throwIfNoEntry: false });
    const shown = path === root ? 'it' : relative(root, path);
    if (stats === undefined) return { obstacle: `${shown} does not exist` };
    if (path !== root && !isWithin(realPath(path), realPath(projectDir)))
      return { obstacle: `${shown} leads out of the project` };
    if (stats.isDirectory())
      paths.push(
        ...readdirSync(path)
          .map((name) => join(path, name))
          .filter((one) => !skipped.includes(one) && !isMetadataFile(one, existsSync)),
      );
    else if (!stats.isFile()) return { obstacle: `${shown} is a socket or a device` };
    else if (stats.size > fileBytesMax)
      return { obstacle: `${shown} is larger than ${fileBytesMax / 1_024} KiB` };
    else
      files.push({ path, stats, target: join(mount.target ?? '', escaped(relative(root, path))) });
  }
  return { files };
}
