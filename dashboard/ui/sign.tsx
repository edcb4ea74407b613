import type { Sign as Kind } from '../model/verdict.ts';

/** Renders the symbol of a state, as the map draws it. It needs a title if there is no text beside it. */
export function Sign({ kind, title }: { readonly kind: Kind; readonly title?: string }) {
  const name =
    title === undefined ? { 'aria-hidden': true } : { role: 'img' as const, 'aria-label': title };
  return (
    <svg viewBox="0 0 12 12" class={`sign ${kind}`} {...name}>
      {title !== undefined && <title>{title}</title>}
      {shapes[kind]}
    </svg>
  );
}

const full = <rect width="12" height="12" class="body" />;
const edge = <rect x="0.75" y="0.75" width="10.5" height="10.5" class="edge" />;

const shapes: Readonly<Record<Kind, preact.ComponentChild>> = {
  runs: full,
  next: full,
  last: <rect x="0.75" y="0.75" width="10.5" height="10.5" class="edge soft" />,
  starts: [edge, <rect key="half" x="1" y="6" width="10" height="5" class="body" />],
  waits: <rect x="0.75" y="0.75" width="10.5" height="10.5" class="edge dashed" />,
  failed: [full, <path key="cross" d="M3 3l6 6M9 3l-6 6" class="line" />],
  well: [full, <path key="tick" d="M2.8 6.2l2.3 2.4l4.2-5" class="line" />],
  lost: [edge, <path key="stroke" d="M1 11L11 1" class="edge" />],
};
