/** Components that several views share. */

import type { Signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import type { ProblemRow } from '../model/protocol.ts';
import { hrefOf, isPast, muted, shownAt, toggleMuted } from './model.ts';
import { Sign } from './sign.tsx';
import type { Sign as Kind } from '../model/verdict.ts';
import { duration, formatNumber, moment } from '../model/words.ts';

/** Renders the time elapsed since `at`, or nothing if that is unknown. */
export function Age({ at = 0 }: { readonly at?: number | undefined }) {
  const time = new Date(at);
  if (at === 0 || Number.isNaN(time.getTime())) return null;
  return (
    <time dateTime={time.toISOString()} title={moment(at, shownAt.value)}>
      {duration(shownAt.value - at)}
    </time>
  );
}

export const Back = () => (
  <a class="back" href={hrefOf({ kind: 'overview' })}>
    ‹ Overview
  </a>
);

export const Title = (props: { readonly name: string; readonly children: ComponentChildren }) => (
  <header class="title">
    <h2 tabIndex={-1}>{props.name}</h2>
    <p>{props.children}</p>
  </header>
);

/** Renders a list of names and values. It leaves out the rows whose value is undefined, '' or false. */
export function Facts({
  facts,
}: {
  readonly facts: readonly (readonly [string, ComponentChildren])[];
}) {
  const known = facts.filter(([, value]) => value !== undefined && value !== '' && value !== false);
  return (
    <dl>
      {known.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

export const Reasons = ({ reasons }: { readonly reasons: readonly string[] }) => (
  <section>
    <h3>Reasons</h3>
    <ul>
      {reasons.map((reason) => (
        <li key={reason}>{reason}</li>
      ))}
    </ul>
  </section>
);

export const Columns = ({ names }: { readonly names: readonly string[] }) => (
  <thead>
    <tr>
      {names.map((name) => (
        <th key={name} scope="col">
          {name}
        </th>
      ))}
    </tr>
  </thead>
);

/** Shows the rest of a long list. */
export const ShowMore = (props: { readonly hidden: number; readonly isOpen: Signal<boolean> }) =>
  props.hidden <= 0 || props.isOpen.value ? null : (
    <button type="button" class="link" onClick={() => (props.isOpen.value = true)}>
      Show {formatNumber(props.hidden)} more
    </button>
  );

/** Returns a problem's symbol: pending for a notice or a service that lacks only some of its tasks, and failed for everything else. */
export function signOfProblem({ kind, severity }: ProblemRow): Kind {
  if (severity === 'critical') return 'failed';
  return kind === 'service-short' || severity === 'notice' ? 'waits' : 'failed';
}

/** Renders a problem in the view of its service, node, stack or volume, with the reason and what to do. */
export function ProblemDetails({ problem }: { readonly problem: ProblemRow }) {
  // A stack's view has the name of the stack, but not the number of the release.
  const heading =
    problem.kind === 'release-failed' ? `${problem.title} ${problem.what}` : problem.what;
  const isMuted = muted.value.has(problem.key);
  return (
    <div class={isMuted ? 'why known' : 'why'}>
      <Sign kind={signOfProblem(problem)} />
      <h3>{heading.replace(/^./, (first) => first.toUpperCase())}</h3>
      <Age at={problem.since} />
      <p>
        {problem.why} <Mute problem={problem} />
      </p>
    </div>
  );
}

/** Renders a problem's mute button. A notice has none, because it does not turn the header red. */
export function Mute({ problem }: { readonly problem: ProblemRow }) {
  if (isPast.value || problem.severity === 'notice') return null;
  const isMuted = muted.value.has(problem.key);
  return (
    <button
      type="button"
      class="link"
      aria-pressed={isMuted}
      title="In this browser, until it changes or ends"
      onClick={() => toggleMuted(problem)}
    >
      {isMuted ? 'Unmute' : 'Mute'}
    </button>
  );
}

/** Renders the error of a list that could not be read, which would otherwise appear empty. */
export const Unknown = (props: { readonly what: string; readonly error: string }) => (
  <p class="error">
    {props.what} are unknown: {props.error}
  </p>
);

/** Renders the view of an object that is not in the shown state. `what` is its kind, such as `service`. */
export const Gone = ({ what }: { readonly what: string }) => (
  <>
    <Back />
    <p class="first">
      {isPast.value ? `This ${what} did not exist at that time.` : `This ${what} was not found.`}
    </p>
  </>
);
