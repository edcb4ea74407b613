import type { ObjectReconciler } from './reconciler.ts';
import { schedules } from './schedules.ts';
import { services } from './services.ts';
import { stacks } from './stacks.ts';

/** The leader's per-object reconcilers. Those that need ports are created in `leader.ts`. */
export const objectReconcilers: readonly ObjectReconciler[] = [services, schedules, stacks];
