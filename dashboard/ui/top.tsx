import { access, age, goNow, hrefOf, isPast, isStale, now, present, verdict } from './model.ts';
import { Sign } from './sign.tsx';
import { clock, duration } from '../model/words.ts';

/** Renders the header with a one-line summary of the swarm's state. It is red if there is a problem. */
export function Top({ onFind }: { readonly onFind: () => void }) {
  const { tone, sign, title, more } = verdict.value;
  return (
    <header id="top" class={tone}>
      <div class="said" role="status">
        <h1>
          <a href={hrefOf({ kind: 'overview' })}>
            <Sign kind={sign} />
            {title}
          </a>
        </h1>
        <p class="counts">{more}</p>
      </div>
      {present.value && (
        <button type="button" class="find" aria-keyshortcuts="/" onClick={onFind}>
          Find <kbd>/</kbd>
        </button>
      )}
      <p class="live">
        <b>{present.value?.swarm.hostname}</b>{' '}
        {isPast.value ? (
          <button type="button" onClick={goNow}>
            Back to live
          </button>
        ) : (
          present.value && <Clock />
        )}
        {access.value.mayWrite && <span> read-write</span>}
      </p>
    </header>
  );
}

const Clock = () =>
  isStale.value ? (
    <span>updated {duration(age.value ?? 0)} ago</span>
  ) : (
    <span>
      live <time>{clock(now.value, true)}</time>
    </span>
  );
