import { limits } from '../common/limits.ts';
import { invalid } from './faults.ts';

/** A DNS label, or one with `_`. */
const dnsName = /^[a-zA-Z0-9](?:[a-zA-Z0-9_-]*[a-zA-Z0-9])?$/;

/** Throws unless this is a valid service name (swarm-compat §3.1). */
export function checkName(name: string): void {
  if (name === '') throw invalid('meta: name must be provided');
  if (!dnsName.test(name)) throw invalid('name must be valid as a DNS name component');
  if (name.length > limits.nameLengthMax)
    throw invalid(`name must be ${limits.nameLengthMax} characters or fewer`);
}

const tries = 10;

/** Generates a name such as `quiet_noether` for a service without one. After several taken names, a number is added. */
export function newServiceName(random: () => number, isTaken: (name: string) => boolean): string {
  const pick = (words: readonly string[]): string =>
    words[Math.floor(random() * words.length)] ?? '';
  let name = '';
  for (let i = 0; i < tries; i++) {
    name = `${pick(adjectives)}_${pick(surnames)}`;
    if (!isTaken(name)) return name;
  }
  return `${name}${Math.floor(random() * 1e9)}`;
}

/** Words for generated names of services. */

export const adjectives =
  `able airy amber ample apt astute balanced bold brave bright brisk calm candid careful cheerful clear clever
   cordial cosy crisp curious daring deft diligent eager earnest easy even fair fearless fleet fluent frank fresh
   gallant generous gentle glad golden graceful handy happy hardy hearty helpful humble inventive jolly keen kind
   lively loyal lucid lucky mellow merry mild modest neat nimble noble open patient placid plucky polite precise
   prompt proud quick quiet ready robust serene sharp silver simple sincere smart smooth snug sober solid spry
   stable steady subtle sunny sure swift tidy tranquil trusty upbeat valiant vivid warm wise witty zesty`.split(
    /\s+/,
  );

/** People of mathematics, computing, networks and the sciences. */
export const surnames =
  `abel agnesi allen ampere archimedes bardeen bell berners bernoulli bohr boole borg cantor carson cauchy cerf
   church codd coulomb cray curie dahl dijkstra diophantus dirac einstein engelbart erdos erlang euclid euler
   faraday fermat fermi feynman floyd fourier franklin galilei galois gauss germain goedel goldberg goodall granville
   gray hamilton hamming heisenberg henson hertz hewitt hilbert hoare hopper huffman hypatia johnson kahn kay kepler
   kernighan kleene knuth kolmogorov kovalevskaya lagrange lamarr lamport laplace leibniz liskov lovelace lovell
   maxwell mccarthy meitner mendel milner minsky nash naur newton noether nygaard ohm ostrom pascal pauling perlman
   planck poincare postel ramanujan riemann ritchie rivest rosalind sagan shannon sinclair stallman tarjan tesla
   thompson turing virtanen volta wilkes wirth wozniak yalow yonath zuse`.split(/\s+/);
