import { createHash } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import type { ApiService } from '../../domain/model/docker-api.ts';
import { backupLabels } from '../../domain/spec/labels/backup.ts';
import { directoriesLabel } from '../../domain/spec/labels/volume.ts';
import {
  directoriesIn,
  entryText,
  isWithin,
} from '../../domain/orchestration/volume-placement/directories.ts';
import { mapped } from './supported-fields.ts';
import { keepsProjectDir, type PinTarget } from './pin.ts';
import {
  type Contents,
  filesOf,
  type FilesToSend,
  isBound,
  type ProjectFile,
  sentMax,
  withFiles,
} from '../read/project-files.ts';
import { type ComposeMount, pathOfMount, pathWithin } from '../read/project-path.ts';
import type { ComposeService } from './service.ts';
import type { ComposeProject } from './stack-file.ts';
import { deployedAs, hostPathsOf, runsOnAnyNode } from './stateful.ts';

/*
 * A remote swarm lacks the project directory, so a writable directory becomes a volume, and read-only files are sent with the release.
 * A service that got such a volume keeps it when the project is deployed on a server. No flag turns a converted mount into a bind mount.
 *
 * Terms: a mount is "converted" when its bind mount is replaced by a volume or by files, which are "sent" as configs or secrets.
 * A "pinned" service is tied to a node that has its project directory, while a "free" service may run on any node. An "obstacle" is the
 * reason why a mount cannot be converted. A "project path" is relative to the project directory.
 */

export interface PortableTarget extends PinTarget {
  readonly stack: string;
  readonly isRemote: boolean;
  /** Set by `--allow-unsafe`: the nodes are assumed to have the client's paths, so a mount that is not deployed yet stays a bind mount. */
  readonly keepsNewBinds?: boolean;
  /** The names of the swarm's tracked volumes. */
  readonly volumes: ReadonlySet<string>;
}

/** A volume that stands in for a project directory. */
export interface DirectoryVolume {
  readonly name: string;
  readonly dir: string;
  /** The subdirectories that services mount, which must therefore exist in the volume. */
  readonly subpaths: readonly string[];
  /** A service lists the directory as `./dir=none`. */
  readonly isExcluded?: true;
  /** The paths in the directory that reach their services in another way: read-only files, and directories with their own volume. */
  readonly separate?: readonly string[];
}

export interface Portable {
  readonly project: ComposeProject;
  readonly volumes: readonly DirectoryVolume[];
  /** For each bind mount that could not be converted, the reason, by its source path. */
  readonly obstacles: ReadonlyMap<string, string>;
}

export const directoryVolumePrefix = 'dir-';

/** Converts a project's bind mounts to volumes, configs and secrets where the nodes lack the project directory. */
export const withPortableMounts = (project: ComposeProject, target: PortableTarget): Portable =>
  new Conversion(project, target).convert();

/** Returns the volume key for a project path: `data/db` becomes `dir-data.db`. A hash is appended if the mapping loses characters. */
function volumeKey(inProject: string): string {
  const sanitized = inProject
    .replaceAll(/[^\w/-]/g, '_')
    .replaceAll('/', '.')
    .slice(0, 100);
  const isExact = sanitized.replaceAll('.', '/') === inProject;
  if (isExact) return `${directoryVolumePrefix}${sanitized}`;
  const hash = createHash('sha256').update(inProject).digest('hex').slice(0, 6);
  return `${directoryVolumePrefix}${sanitized}-${hash}`;
}

const isDirectoryOrAbsent = (path: string): boolean =>
  statSync(path, { throwIfNoEntry: false })?.isDirectory() ?? true;

/** Reports whether the service has a non-root `user` whom the directory's owner and mode allow to write. */
function isWritableByServiceUser(path: string, { user = '' }: ComposeService): boolean {
  const stats = statSync(path, { throwIfNoEntry: false });
  const [uid = '', gid] = user.split(':');
  if (stats === undefined || ['', '0', 'root'].includes(uid)) return false;
  // The write permission of the group if the user is in it, and otherwise that of others.
  const writeBit = gid === `${stats.gid}` ? 0o020 : 0o002;
  return uid === `${stats.uid}` || (stats.mode & writeBit) !== 0;
}

/** Returns what an earlier deploy converted this mount to, or undefined if it is a bind mount or is not deployed. */
function convertedForm(
  deployed: ApiService | undefined,
  mount: ComposeMount,
  stack: string,
): 'volume' | 'files' | undefined {
  const { Mounts, Configs, Secrets } = deployed?.Spec.TaskTemplate.ContainerSpec ?? {};
  const target = mount.target?.replaceAll('$$', '$');
  const { Type, Source = '' } = Mounts?.find(({ Target }) => Target === target) ?? {};
  if (Source.startsWith(`${stack}_${directoryVolumePrefix}`)) return 'volume';
  const isFile = [...(Configs ?? []), ...(Secrets ?? [])].some(({ File }) => File?.Name === target);
  // A directory whose files were sent is deployed as a tmpfs, with the files mounted into it.
  return isFile || Type === 'tmpfs' ? 'files' : undefined;
}

/** A service's mount of a project path. */
interface ProjectMount {
  readonly mount: ComposeMount;
  /** Relative to the project. */
  readonly path: string;
  /** The service is free to run on any node: it is not pinned, and has no deployed bind mount from the project. */
  readonly isFree: boolean;
  /** What an earlier deploy converted the mount to: a `volume`, sent `files`, or undefined if it was not converted. */
  readonly deployedForm: ReturnType<typeof convertedForm>;
}

function projectMountsOf(
  project: ComposeProject,
  name: string,
  target: PortableTarget,
): readonly ProjectMount[] {
  const { projectDir, stack } = target;
  const service = project.services?.[name] ?? {};
  const deployed = deployedAs(target, name);
  const hostPaths = hostPathsOf(project, projectDir);
  const isPinned = keepsProjectDir({ name, service, deployed, hostPaths }, target);
  const mounts = (service.volumes ?? []).flatMap((mount) => {
    const path = pathWithin(projectDir, mount);
    return path === undefined ? [] : { mount, path };
  });
  const isFree = !isPinned && !mounts.some(({ mount }) => isBound(deployed, mount, projectDir));
  return mounts.map(({ mount, path }) => {
    const form = convertedForm(deployed, mount, stack);
    // A pinned service's node has the project directory, so files that were sent earlier need not be sent again.
    return { mount, path, isFree, deployedForm: isPinned && form === 'files' ? undefined : form };
  });
}

/** Reports whether the mount may become a volume: its service is free, or the mount is already deployed as a volume. */
const mayUseVolume = ({ isFree, deployedForm }: ProjectMount): boolean =>
  isFree || deployedForm === 'volume';

/**
 * The conversion of one project, which is used once. The constructor decides which directories become volumes. `convert` then converts
 * each service, and meanwhile fills `#contents`, `#obstacles`, `#volumes` and `#sentFileSizes`.
 */
class Conversion {
  readonly #project: ComposeProject;
  readonly #target: PortableTarget;
  readonly #contents: Contents;
  readonly #obstacles = new Map<string, string>();
  /** The volumes so far, by project path. `method` is the backup method from `natswarm.directories`: `live`, `stop` or `none`. */
  readonly #volumes = new Map<string, { readonly subpaths: Set<string>; method?: string }>();
  /** The size in bytes of each file that is sent as a config or secret, by its path. */
  readonly #sentFileSizes = new Map<string, number>();
  /** The project mounts, by service name. */
  readonly #mounts: Readonly<Record<string, readonly ProjectMount[]>>;
  /** The directories that become volumes, relative to the project. */
  readonly #volumeDirs: readonly string[];

  constructor(project: ComposeProject, target: PortableTarget) {
    this.#project = project;
    this.#target = target;
    this.#contents = { configs: { ...project.configs }, secrets: { ...project.secrets } };
    this.#mounts = mapped(project.services ?? {}, (_, name) =>
      projectMountsOf(project, name, target),
    );
    this.#volumeDirs = this.#chooseVolumeDirs();
  }

  /** Returns the project paths that become volumes. A service that is global or has the volume policy `any` adds none. */
  #chooseVolumeDirs(): readonly string[] {
    const paths = Object.entries(this.#project.services ?? {})
      .flatMap(([name, service]) => (runsOnAnyNode(service) ? [] : this.#mountsOf(name)))
      .filter((one) => this.#needsVolume(one))
      .map(({ path }) => path);
    const isNested = (path: string): boolean =>
      paths.some((outer) => outer !== path && isWithin(path, outer));
    // A directory inside another one shares the outer one's volume, unless it already has a volume of its own.
    return paths.filter((path) => this.#volumeExists(path) || !isNested(path));
  }

  /** Reports whether the mount is a writable subdirectory that the nodes lack, or whose volume an earlier deploy has created. */
  #needsVolume(projectMount: ProjectMount): boolean {
    const { mount, path } = projectMount;
    const isProjectRoot = path === '';
    if (mount.read_only || isProjectRoot) return false;
    if (!isDirectoryOrAbsent(pathOfMount(mount))) return false;
    if (this.#cannotBind(projectMount)) return true;
    return mayUseVolume(projectMount) && this.#volumeExists(path);
  }

  convert(): Portable {
    const { projectDir, stack } = this.#target;
    const services = mapped(this.#project.services ?? {}, (service, name) =>
      this.#convertService(name, service),
    );
    const added = [...this.#volumes].map(([path, { method }]) => [
      volumeKey(path),
      method ? { labels: { [backupLabels.method]: method } } : {},
    ]);
    const volumes = { ...this.#project.volumes, ...Object.fromEntries(added) } as NonNullable<
      ComposeProject['volumes']
    >;
    return {
      project: { ...this.#project, ...this.#contents, services, volumes },
      volumes: [...this.#volumes].map(([path, { subpaths, method }]) => {
        const dir = join(projectDir, path);
        const separate = this.#separateIn(dir);
        return {
          name: `${stack}_${volumeKey(path)}`,
          dir,
          subpaths: [...subpaths],
          ...(method === 'none' && { isExcluded: true }),
          ...(separate.length > 0 && { separate }),
        };
      }),
      obstacles: this.#obstacles,
    };
  }

  /** Returns the sent files and the other volumes that are inside a directory, relative to it. */
  #separateIn(dir: string): readonly string[] {
    const volumes = [...this.#volumes.keys()].map((path) => join(this.#target.projectDir, path));
    return [...this.#sentFileSizes.keys(), ...volumes]
      .filter((path) => path !== dir && isWithin(path, dir))
      .map((path) => relative(dir, path));
  }

  #mountsOf(name: string): readonly ProjectMount[] {
    return this.#mounts[name] ?? [];
  }

  /** Reports whether the mount must be converted, because the nodes lack its path. */
  #cannotBind({ isFree, deployedForm }: ProjectMount): boolean {
    const { isRemote, keepsNewBinds } = this.#target;
    if (!isRemote) return false;
    const wasConverted = deployedForm !== undefined;
    return wasConverted || (isFree && !keepsNewBinds);
  }

  /**
   * Returns the service's mounts that are to be converted:
   * - mounts whose path the nodes lack;
   * - mounts that may use a volume, and lie in a directory that becomes a volume;
   * - all other mounts of a free service that uses such a volume, because a remaining bind mount would pin the service.
   */
  #mountsToConvert(name: string): readonly ProjectMount[] {
    const mounts = this.#mountsOf(name);
    const inVolumes = mounts.filter((one) => mayUseVolume(one) && this.#volumeDirOf(one.path));
    return mounts.filter(
      (one) =>
        this.#cannotBind(one) || inVolumes.includes(one) || (one.isFree && inVolumes.length > 0),
    );
  }

  /** Reports whether the swarm already has the volume for this project path. */
  #volumeExists(path: string): boolean {
    return this.#target.volumes.has(`${this.#target.stack}_${volumeKey(path)}`);
  }

  /** Returns the innermost directory that becomes a volume and contains this project path, if there is one. */
  #volumeDirOf(path: string): string | undefined {
    return this.#volumeDirs
      .filter((dir) => isWithin(path, dir))
      .sort((a, b) => b.length - a.length)[0];
  }

  /** Replaces each selected mount by a volume, or else by its files. A mount for which neither works stays a bind mount. */
  #convertService(name: string, service: ComposeService): ComposeService {
    const selected = this.#mountsToConvert(name);
    if (selected.length === 0) return service;
    const files: ProjectFile[] = [];
    const volumes = (service.volumes ?? []).flatMap((mount): readonly ComposeMount[] => {
      const { path, deployedForm } = selected.find((one) => one.mount === mount) ?? {};
      if (path === undefined) return [mount];
      const dir = this.#volumeDirOf(path);
      const isFile = !isDirectoryOrAbsent(pathOfMount(mount));
      // A read-only file is sent even if it lies in a volume's directory, so that each deploy updates it.
      const isReadOnlyFile = isFile && mount.read_only;
      if (dir !== undefined && !runsOnAnyNode(service) && !isReadOnlyFile)
        return [this.#asVolume(name, service, mount, dir, relative(dir, path))];
      const found = this.#collectFiles(mount, isFile);
      if ('obstacle' in found) {
        // A mount that was converted before cannot fall back to a bind mount, because the remote nodes lack its path.
        if (this.#target.isRemote && deployedForm !== undefined)
          throw new Error(
            `nothing was deployed, because ./${path} can no longer be sent to ${name}: ${found.obstacle}`,
          );
        this.#obstacles.set(pathOfMount(mount), found.obstacle);
        return [mount];
      }
      files.push(...found.files);
      if (!mount.read_only)
        this.#target.warn(
          `${name}: ./${path} is sent with the release, and is read-only in the container`,
        );
      // A directory gets a tmpfs, which hides the image's files there as the bind mount would have done.
      return isFile ? [] : [{ type: 'tmpfs', target: mount.target ?? '', tmpfs: { size: '1m' } }];
    });
    const converted = this.#withoutConvertedEntries({ ...service, volumes });
    return withFiles(converted, files, this.#target, this.#contents);
  }

  /** Returns the volume mount that replaces a bind mount of `subpath` within `dir`. It also records the volume and tells the user. */
  #asVolume(
    name: string,
    service: ComposeService,
    mount: ComposeMount,
    dir: string,
    subpath: string,
  ): ComposeMount {
    const { projectDir, stack, warn } = this.#target;
    const volume = this.#volumes.get(dir) ?? { subpaths: new Set() };
    const { method } =
      directoriesIn(service.deploy?.labels).find(
        ({ path }) => resolve(projectDir, path) === join(projectDir, dir),
      ) ?? {};
    if (subpath) volume.subpaths.add(subpath);
    this.#volumes.set(dir, { ...volume, ...(method && { method }) });
    warn(
      `${name}: ./${dir} is kept in the volume ${stack}_${volumeKey(dir)}${this.#fillText(dir)}`,
    );
    const { target = '', read_only: isReadOnly } = mount;
    const options = { ...(subpath && { subpath }), ...(this.#keepsOwner(dir) && { nocopy: true }) };
    return {
      type: 'volume',
      source: volumeKey(dir),
      target,
      ...(isReadOnly && { read_only: true }),
      ...(Object.keys(options).length > 0 && { volume: options }),
    };
  }

  /** Returns the end of the message about a directory's volume, which tells whether the local files are copied into it. */
  #fillText(dir: string): string {
    if (this.#volumeExists(dir))
      return '. It exists already, so the local files are not copied. To send them with each deploy instead, mount them with :ro';
    if (existsSync(join(this.#target.projectDir, dir)))
      return '. It is filled once, and later deploys never change it';
    return ', which starts empty';
  }

  /**
   * Reports whether the volume needs `nocopy` to keep the project directory's owner and mode. Without `nocopy`, the engine gives an empty
   * volume the owner and mode of the image's directory, which suits the image's own user. So `nocopy` is set only if a service has a
   * non-root `user` that may write to the project directory.
   */
  #keepsOwner(dir: string): boolean {
    const { projectDir, stack, services } = this.#target;
    const deployed = services
      .flatMap(({ Spec }) => Spec.TaskTemplate.ContainerSpec?.Mounts ?? [])
      .filter(({ Source }) => Source === `${stack}_${volumeKey(dir)}`);
    // A deployed mount keeps its setting, because a change would replace the tasks.
    if (deployed.length > 0) return deployed.some(({ VolumeOptions }) => VolumeOptions?.NoCopy);
    const path = join(projectDir, dir);
    return Object.entries(this.#project.services ?? {}).some(
      ([name, service]) =>
        this.#mountsOf(name).some((one) => one.path === dir) &&
        isWritableByServiceUser(path, service),
    );
  }

  /** Returns the files to send for a mount, or the obstacle. It also adds the files to `#sentFileSizes`, to enforce the deploy's limits. */
  #collectFiles(mount: ComposeMount, isFile: boolean): FilesToSend {
    const { projectDir } = this.#target;
    if (!mount.read_only && !isFile)
      return { obstacle: 'use a named volume, or mount it read-only to send its files' };
    const found = filesOf(
      mount,
      projectDir,
      this.#volumeDirs.map((dir) => join(projectDir, dir)),
    );
    if ('obstacle' in found)
      return { obstacle: `${found.obstacle}. Copy it into the image, or use a volume` };
    if (!mount.read_only && found.files[0]?.stats.size === 0)
      return {
        obstacle: 'it is empty, so the service is meant to write it. Mount a directory instead',
      };
    for (const { path, stats } of found.files) this.#sentFileSizes.set(path, stats.size);
    const bytes = [...this.#sentFileSizes.values()].reduce((sum, size) => sum + size, 0);
    const isOverLimit = this.#sentFileSizes.size > sentMax.files || bytes > sentMax.bytes;
    if (!isOverLimit) return found;
    return {
      obstacle: `a deploy sends at most ${sentMax.files} files and ${sentMax.bytes / 1_024} KiB. Copy it into the image`,
    };
  }

  /** Removes the project paths that were converted from the service's directories label. */
  #withoutConvertedEntries(service: ComposeService): ComposeService {
    const { [directoriesLabel]: list, ...labels } = service.deploy?.labels ?? {};
    if (list === undefined) return service;
    const { projectDir } = this.#target;
    const bound = (service.volumes ?? []).filter(({ type }) => type === 'bind').map(pathOfMount);
    const staysListed = (dir: string): boolean =>
      !isWithin(dir, projectDir) ||
      bound.some((source) => isWithin(source, dir) || isWithin(dir, source));
    const entries = directoriesIn(service.deploy?.labels)
      .filter(({ path }) => staysListed(resolve(projectDir, path)))
      .map(entryText);
    return {
      ...service,
      deploy: {
        ...service.deploy,
        labels: { ...labels, ...(entries.length > 0 && { [directoriesLabel]: entries.join() }) },
      },
    };
  }
}
