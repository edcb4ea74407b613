import { expect, test } from '@jest/globals';
import { buildRounds, buildTargets } from '../../../../compose/translate/build-order.ts';
import type { ComposeBuild } from '../../../../compose/read/printed-forms.ts';
import type { ComposeServices } from '../../../../compose/translate/service.ts';

const roundsOf = (services: ComposeServices): readonly string[] =>
  buildRounds(buildTargets({ name: 'shop', services })).map((round) =>
    round.map((target) => target.services.join('+')).join(' '),
  );

const withChild = (dockerfile: string, more: ComposeBuild = {}): ComposeServices => ({
  child: { build: { dockerfile_inline: dockerfile, ...more } },
  base: { image: 'base', build: { dockerfile_inline: 'FROM alpine' } },
});

test.each<[string, ComposeBuild]>([
  ['FROM base', {}],
  ['FROM alpine AS first\nFROM base AS second', { target: 'second' }],
  ['\uFEFFfrom --platform=linux/amd64 docker.io/library/base:latest AS base\r\n', {}],
  ['FROM alpine\nCOPY --from=base /app /app', {}],
  ['FROM alpine\nRUN --mount=type=bind,from=base,target=/b true', {}],
  ['ARG TAG="latest"\nFROM base:${TAG}', {}],
  ['ARG BASE=alpine\nFROM $BASE', { args: { BASE: 'base' } }],
])('%j is built after its base', (dockerfile, more) => {
  expect(roundsOf(withChild(dockerfile, more))).toEqual(['base', 'child']);
});

test.each<[string, ComposeBuild]>([
  ['FROM base:2', {}],
  ['FROM alpine AS first\nFROM base AS second', { target: 'first' }],
  ['FROM alpine AS base\nFROM base\nCOPY --from=base /a /a', {}],
  ['FROM alpine\n# COPY --from=base /a /a', {}],
  ['FROM base', { additional_contexts: { base: 'service:base' } }],
])('%j with %j does not use the other service’s tag', (dockerfile, more) => {
  expect(roundsOf(withChild(dockerfile, more))).toEqual(['child base']);
});

test('a base is built after the image that pulls it, and before the one that uses its build', () => {
  const other = { build: { dockerfile_inline: 'FROM base' } };
  const services = { ...withChild('FROM base', { pull: true }), other };
  expect(roundsOf(services)).toEqual(['child', 'base', 'other']);
});

test('services share a build only if both its settings and the image are the same', () => {
  const app = { image: 'app', build: { context: '/absent' } };
  const services = {
    a: app,
    b: app,
    c: { ...app, image: 'other' },
    d: { ...app, build: { context: '/other' } },
  };
  expect(roundsOf(services)).toEqual(['a+b c d']);
});

test('images that are based on each other are built together', () => {
  const from = (image: string) => ({ build: { dockerfile_inline: `FROM shop-${image}` } });
  expect(roundsOf({ a: from('b'), b: from('a') })).toEqual(['a b']);
});
