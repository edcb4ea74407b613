import { signal } from '@preact/signals';
import { isPast } from '../model.ts';

/** Why the past state is not shown. */
export const notice = signal('');

export const PastNotice = () =>
  isPast.value && notice.value !== '' ? <p class="first">{notice.value}</p> : null;
