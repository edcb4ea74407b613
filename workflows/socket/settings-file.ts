/** The daemon.json of natswarm or of the engine. The empty text stands for a missing file. */
import { parseJson } from '../../lib/parse-json.ts';

type Settings = Readonly<Record<string, unknown>>;

export const settingsIn = (text: string): Settings =>
  text.trim() === '' ? {} : (parseJson(text) as Settings);

/** @param value undefined removes the setting */
export const withSetting = (text: string, name: string, value: unknown): string =>
  `${JSON.stringify({ ...settingsIn(text), [name]: value }, undefined, 2)}\n`;
