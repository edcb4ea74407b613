/** Mounts of Docker's socket, through which tools such as Traefik expect to see the swarm. */

/** Where Docker's clients, and most stack files, expect the API. */
export const dockerSocket = '/run/docker.sock';
/** The engine's socket while natswarm has Docker's. */
export const movedSocket = '/run/docker-engine.sock';
export const takeSocketCommand = 'natswarm install --take-socket --keep-containers';

/** @param address a path, or a unix:// URL */
export const isDockerSocket = (address: string): boolean =>
  /^(?:unix:\/\/)?(?:\/+var)?\/+run\/+docker\.sock\/?$/.test(address);

interface WithMounts {
  readonly Mounts?: readonly { readonly Source?: string | undefined }[] | null | undefined;
}

/** The socket itself, or its directory. */
export const mountsDockerSocket = (container: WithMounts | undefined): boolean =>
  container?.Mounts?.some(({ Source = '' }) =>
    [Source, `${Source}/docker.sock`].some(isDockerSocket),
  ) === true;
