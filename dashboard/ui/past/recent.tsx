import { useSignal } from '@preact/signals';
import { senderText } from '../../model/sender-text.ts';
import { hrefOf, isPast, nodeName } from '../model.ts';
import { Sign } from '../sign.tsx';
import { clock } from '../../model/words.ts';
import { recentLines } from './strip.tsx';

const SHOWN = 9;

/** Renders the list of recent changes and failures. */
export function Recent() {
  const isOpen = useSignal(false);
  if (isPast.value || recentLines.value.length === 0) return null;
  const lines = recentLines.value.slice(0, isOpen.value ? 200 : SHOWN);
  return (
    <section class="recent">
      <h2>Recent</h2>
      <ol>
        {lines.map(({ at, words, by, via, sign, view }) => (
          <li key={`${at} ${words}`}>
            <time dateTime={new Date(at).toISOString()} title={new Date(at).toLocaleString()}>
              {clock(at)}
            </time>
            <span>
              {sign && <Sign kind={sign} />}
              {view ? <a href={hrefOf(view)}>{words}</a> : words}
              {by !== undefined && (
                <span class="quiet"> by {senderText({ by, via }, nodeName)}</span>
              )}
            </span>
          </li>
        ))}
      </ol>
      {recentLines.value.length > SHOWN && !isOpen.value && (
        <button type="button" class="link" onClick={() => (isOpen.value = true)}>
          Show more
        </button>
      )}
    </section>
  );
}
