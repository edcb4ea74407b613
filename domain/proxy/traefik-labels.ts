import type { Labels } from '../model/spec.ts';
import { httpLabels, httpRoutesOf } from '../spec/labels/http.ts';

const equivalents: readonly (readonly [word: string, label: string])[] = [
  ['ipallowlist', httpLabels.allow],
  ['ipwhitelist', httpLabels.allow],
  ['basicauth', httpLabels.auth],
  ['digestauth', httpLabels.auth],
  ['forwardauth', `${httpLabels.auth} or ${httpLabels.allow}`],
  ['redirectregex', httpLabels.redirectFrom],
  ['stsseconds', httpLabels.hsts],
  ['compress', httpLabels.compress],
  ['stripprefix', httpLabels.stripPrefix],
  ['sticky', httpLabels.sticky],
  ['server.scheme', httpLabels.scheme],
  ['server.port', httpLabels.port],
];

/** Warns about `traefik.*` labels on a routed service. The proxy ignores them, so the route lacks the restrictions that they state. */
export function traefikLabelWarnings(
  service: string,
  labels: Labels = {},
  containerLabels: Labels = {},
): readonly string[] {
  const names = Object.keys({ ...labels, ...containerLabels })
    .map((name) => `${name.toLowerCase()}.`)
    .filter((name) => name.startsWith('traefik.') && name !== 'traefik.enable.');
  if (names.length === 0 || httpRoutesOf(labels) === undefined) return [];
  const advice = equivalents
    .filter(([word]) => names.some((name) => name.includes(`.${word}.`)))
    .map(([word, label]) => `${label} for ${word}`);
  return [
    `${service}: the proxy ignores traefik.* labels, including access restrictions; use ${advice.join(', ') || `${httpLabels.allow} and ${httpLabels.auth} to restrict access`}`,
  ];
}
