import type { ObjectReconciler } from './reconciler.ts';
import { schedules } from './schedules.ts';
import { services } from './services.ts';
import { stacks } from './stacks.ts';

/** The leader's controllers of objects. Those that need ports are made in `leader.ts`. */
export const objectReconcilers: readonly ObjectReconciler[] = [services, schedules, stacks];
