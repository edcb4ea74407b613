/** Image references, normalized as Docker does: `nginx` means `docker.io/library/nginx`. */
import { invalid } from './faults.ts';
import { quote } from './go-text.ts';

const label = '[a-zA-Z0-9](?:[a-zA-Z0-9-]*[a-zA-Z0-9])?';
const host = `(?:${label}(?:\\.${label})*|\\[[a-fA-F0-9:]+\\])(?::[0-9]+)?`;
const component = '[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*';
const tag = '[\\w][\\w.-]{0,127}';
const digest = '(?:sha256:[a-f0-9]{64}|sha384:[a-f0-9]{96}|sha512:[a-f0-9]{128})';
const reference = new RegExp(
  `^(?:${host}/)?(${component}(?:/${component})*)(?::${tag})?(?:@${digest})?$`,
);
const identifier = /^[a-f0-9]{64}$/;
const pathLengthMax = 255;
/** Longer than any valid reference, since host names and paths have at most 255 characters. */
const referenceLengthMax = 1024;

/** Reports whether the first part of a name is a registry's host. */
const isHost = (part: string): boolean =>
  part === 'localhost' || /[.:]/.test(part) || part !== part.toLowerCase();

/** Completes short names; Docker Hub's own images are under `library/`. */
function normalised(image: string): string {
  const slash = image.indexOf('/');
  if (slash === -1) return `docker.io/library/${image}`;
  return isHost(image.slice(0, slash)) ? image : `docker.io/${image}`;
}

export const registryOf = (image: string): string => normalised(image).split('/', 1)[0] as string;

/** Returns the host of an image's registry in the normalized form under which logins are stored. */
export const registryHostOf = (image: string): string =>
  registryOf(image)
    .toLowerCase()
    .replace(/^(?:index|registry-1)\.(?=docker\.io$)/, '');

/** Returns an image's name without its tag and digest, in the short form that engines show: `nginx`, or `ghcr.io/acme/shop`. */
export const repositoryOf = (image: string): string =>
  shortImageName(image.split('@', 1)[0] ?? '').replace(/:[^:/]*$/, '');

/** Returns the normalized registry host for a host or a URL, as `docker login` accepts them, or undefined if it is invalid. */
export function registryHostIn(server: string): string | undefined {
  const [name = ''] = server.replace(/^https?:\/\//, '').split('/', 1);
  return isHost(name) && isImageReference(`${name}/image`)
    ? registryHostOf(`${name}/image`)
    : undefined;
}

export function registryHostFrom(server: string): string {
  const found = registryHostIn(server);
  if (found !== undefined) return found;
  throw invalid('the registry must be a host such as ghcr.io or registry.example.org:5000');
}

/** Returns the name as engines show it: `docker.io/library/nginx` becomes `nginx:latest`. */
export function shortImageName(image: string): string {
  const short = image.replace(/^(?:index\.)?docker\.io\/(?:library\/)?/, '');
  return /[:@]/.test(short.slice(short.lastIndexOf('/') + 1)) ? short : `${short}:latest`;
}

export function isImageReference(image: string): boolean {
  if (image.length > referenceLengthMax || identifier.test(image)) return false;
  const path = reference.exec(normalised(image))?.[1];
  return path !== undefined && path.length <= pathLengthMax;
}

export function checkImage(image: string): void {
  if (image === '') throw invalid('ContainerSpec: image reference must be provided');
  if (!isImageReference(image))
    throw invalid(`ContainerSpec: ${quote(image)} is not a valid repository/tag`);
}
