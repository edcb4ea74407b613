import { createHash } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { backupLabels } from '../domain/spec/backup-labels.ts';
import { directoriesLabel } from '../domain/spec/volume-labels.ts';
import { directoriesIn, isWithin } from '../domain/volumes/directories.ts';
import { mapped } from './kept-fields.ts';
import { keepsProjectDir, type PinTarget } from './pin.ts';
import {
  type Contents,
  filesOf,
  isBound,
  type ProjectFile,
  sentMax,
  withFiles,
} from './project-files.ts';
import { type ComposeMount, pathOfMount, pathWithin } from './project-path.ts';
import type { ComposeService } from './service.ts';
import type { ComposeProject } from './stack-file.ts';
import { deployedAs, hostPathsOf, isEverywhere } from './stateful.ts';

/*
 * A remote swarm lacks the project directory. So a writable directory becomes a volume, and what is only read travels with the release.
 * A service that got such a volume keeps it when the project is deployed on a server.
 */

export interface PortableTarget extends PinTarget {
  readonly stack: string;
  readonly isRemote: boolean;
  /** The names of the swarm's tracked volumes. */
  readonly volumes: ReadonlySet<string>;
}

/** A volume that stands in for a project directory. */
export interface DirectoryVolume {
  readonly name: string;
  readonly dir: string;
  /** Services mount these, so they must exist in it. */
  readonly subpaths: readonly string[];
  /** A service lists the directory as `./dir=none`. */
  readonly isExcluded?: true;
  /** The paths in it that reach their services in another way: read-only files, and directories with their own volume. */
  readonly separate?: readonly string[];
}

export interface Portable {
  readonly project: ComposeProject;
  readonly volumes: readonly DirectoryVolume[];
  /** Why a mount stays, by its source. */
  readonly obstacles: ReadonlyMap<string, string>;
}

export const directoryVolumePrefix = 'dir-';

/** `data/db` is `dir-data.db`. */
function volumeKey(inProject: string): string {
  const plain = inProject
    .replaceAll(/[^\w/-]/g, '_')
    .replaceAll('/', '.')
    .slice(0, 100);
  const isExact = plain.replaceAll('.', '/') === inProject;
  return `${directoryVolumePrefix}${plain}${isExact ? '' : `-${createHash('sha256').update(inProject).digest('hex').slice(0, 6)}`}`;
}

const isDirectoryOrAbsent = (path: string): boolean =>
  statSync(path, { throwIfNoEntry: false })?.isDirectory() ?? true;

/** Whether the directory's owner and mode let the service's `user` write, who is not root. */
function isMadeFor(path: string, { user = '' }: ComposeService): boolean {
  const stats = statSync(path, { throwIfNoEntry: false });
  const [uid = '', gid] = user.split(':');
  if (stats === undefined || ['', '0', 'root'].includes(uid)) return false;
  const writeBit = gid === `${stats.gid}` ? 0o020 : 0o002;
  return uid === `${stats.uid}` || (stats.mode & writeBit) !== 0;
}

export const withPortableMounts = (project: ComposeProject, target: PortableTarget): Portable =>
  new Conversion(project, target).result();

class Conversion {
  readonly #project: ComposeProject;
  readonly #target: PortableTarget;
  readonly #contents: Contents;
  readonly #obstacles = new Map<string, string>();
  readonly #volumes = new Map<string, { readonly subpaths: Set<string>; method?: string }>();
  readonly #sent = new Map<string, number>();
  /** The services to convert. */
  readonly #names: readonly string[];
  /** The directories that become volumes, relative to the project. */
  readonly #written: readonly string[];

  constructor(project: ComposeProject, target: PortableTarget) {
    this.#project = project;
    this.#target = target;
    this.#contents = { configs: { ...project.configs }, secrets: { ...project.secrets } };
    const services = Object.entries(project.services ?? {});
    const hostPaths = hostPathsOf(project, target.projectDir);
    const free = services.filter(([name, service]) => {
      const deployed = deployedAs(target, name);
      const isKept = keepsProjectDir({ name, service, deployed, hostPaths }, target);
      return (
        !isKept &&
        !this.#mountsOf(service).some(({ mount }) => isBound(deployed, mount, target.projectDir))
      );
    });
    const written = free
      .flatMap(([, service]) => (isEverywhere(service) ? [] : this.#mountsOf(service)))
      .filter(
        ({ mount, path }) =>
          !mount.read_only && path !== '' && isDirectoryOrAbsent(pathOfMount(mount)),
      )
      .map(({ path }) => path)
      .filter((path) => target.isRemote || this.#exists(path));
    // a directory that has its own volume keeps it when the one above it is mounted too
    this.#written = written.filter(
      (path) =>
        this.#exists(path) || !written.some((other) => other !== path && isWithin(path, other)),
    );
    this.#names = free
      .filter(
        ([, service]) =>
          target.isRemote || this.#mountsOf(service).some(({ path }) => this.#volumeOf(path)),
      )
      .map(([name]) => name);
  }

  result(): Portable {
    const { projectDir, stack } = this.#target;
    const services = mapped(this.#project.services ?? {}, (service, name) =>
      this.#names.includes(name) ? this.#converted(name, service) : service,
    );
    const added = [...this.#volumes].map(([path, { method }]) => [
      volumeKey(path),
      method ? { labels: { [backupLabels.method]: method } } : {},
    ]);
    const volumes = { ...this.#project.volumes, ...Object.fromEntries(added) } as NonNullable<
      ComposeProject['volumes']
    >;
    return {
      project:
        this.#names.length > 0
          ? { ...this.#project, ...this.#contents, services, volumes }
          : this.#project,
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

  #separateIn(dir: string): readonly string[] {
    const volumes = [...this.#volumes.keys()].map((path) => join(this.#target.projectDir, path));
    return [...this.#sent.keys(), ...volumes]
      .filter((path) => path !== dir && isWithin(path, dir))
      .map((path) => relative(dir, path));
  }

  #mountsOf({ volumes = [] }: ComposeService): readonly { mount: ComposeMount; path: string }[] {
    return volumes.flatMap((mount) => {
      const path = pathWithin(this.#target.projectDir, mount);
      return path === undefined ? [] : { mount, path };
    });
  }

  #exists(path: string): boolean {
    return this.#target.volumes.has(`${this.#target.stack}_${volumeKey(path)}`);
  }

  #volumeOf(path: string): string | undefined {
    return this.#written
      .filter((dir) => isWithin(path, dir))
      .sort((a, b) => b.length - a.length)[0];
  }

  #converted(name: string, service: ComposeService): ComposeService {
    const files: ProjectFile[] = [];
    const volumes = (service.volumes ?? []).flatMap((mount): readonly ComposeMount[] => {
      const path = pathWithin(this.#target.projectDir, mount);
      if (path === undefined) return [mount];
      const dir = this.#volumeOf(path);
      const isFile = !isDirectoryOrAbsent(pathOfMount(mount));
      if (dir !== undefined && !isEverywhere(service) && !(isFile && mount.read_only))
        return [this.#asVolume(name, service, mount, dir, relative(dir, path))];
      const found = this.#filesOf(mount, isFile);
      if (typeof found === 'string') {
        this.#obstacles.set(pathOfMount(mount), found);
        return [mount];
      }
      files.push(...found);
      if (!mount.read_only)
        this.#target.warn(
          `${name}: ./${path} is sent with the release, and is read-only in the container`,
        );
      // a bind mount would hide the image's files in that directory
      return isFile ? [] : [{ type: 'tmpfs', target: mount.target ?? '', tmpfs: { size: '1m' } }];
    });
    return withFiles(
      { ...this.#withoutListed(service), volumes },
      files,
      this.#target,
      this.#contents,
    );
  }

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
    const state = this.#exists(dir)
      ? '. It exists already, so the local files are not copied. To send them with each deploy instead, mount them with :ro'
      : existsSync(join(projectDir, dir))
        ? '. It is filled once, and later deploys never change it'
        : ', which starts empty';
    warn(`${name}: ./${dir} is kept in the volume ${stack}_${volumeKey(dir)}${state}`);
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

  /**
   * The engine gives an empty volume the owner and mode of the image's directory, unless the mount has `nocopy`. That suits the image's
   * own user, so it is prevented only for a directory that was made for a service's `user`.
   */
  #keepsOwner(dir: string): boolean {
    const { projectDir, stack, services } = this.#target;
    const deployed = services
      .flatMap(({ Spec }) => Spec.TaskTemplate.ContainerSpec?.Mounts ?? [])
      .filter(({ Source }) => Source === `${stack}_${volumeKey(dir)}`);
    // a change would replace the tasks
    if (deployed.length > 0) return deployed.some(({ VolumeOptions }) => VolumeOptions?.NoCopy);
    const path = join(projectDir, dir);
    return Object.values(this.#project.services ?? {}).some(
      (service) =>
        this.#mountsOf(service).some((one) => one.path === dir) && isMadeFor(path, service),
    );
  }

  #filesOf(mount: ComposeMount, isFile: boolean): readonly ProjectFile[] | string {
    const { projectDir } = this.#target;
    if (!mount.read_only && !isFile)
      return 'use a named volume, or mount it read-only to send its files';
    const found = filesOf(
      mount,
      projectDir,
      this.#written.map((dir) => join(projectDir, dir)),
    );
    if (typeof found === 'string') return `${found}. Copy it into the image, or use a volume`;
    if (!mount.read_only && found[0]?.stats.size === 0)
      return 'it is empty, so the service is meant to write it. Mount a directory instead';
    for (const { path, stats } of found) this.#sent.set(path, stats.size);
    const bytes = [...this.#sent.values()].reduce((sum, size) => sum + size, 0);
    return this.#sent.size > sentMax.files || bytes > sentMax.bytes
      ? `a deploy sends at most ${sentMax.files} files and ${sentMax.bytes / 1_024} KiB. Copy it into the image`
      : found;
  }

  /** The project's paths are no bind mounts any more. */
  #withoutListed(service: ComposeService): ComposeService {
    const { [directoriesLabel]: list, ...labels } = service.deploy?.labels ?? {};
    if (list === undefined) return service;
    const { projectDir } = this.#target;
    const kept = list
      .split(',')
      .filter((item) => !isWithin(resolve(projectDir, item.trim()), projectDir));
    return {
      ...service,
      deploy: {
        ...service.deploy,
        labels: { ...labels, ...(kept.length > 0 && { [directoriesLabel]: kept.join() }) },
      },
    };
  }
}
