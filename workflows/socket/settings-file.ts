// Parses and edits the daemon.json of natswarm or of the engine. An empty text stands for a missing file.
import { parseJson } from '../../lib/parse-json.ts';

type Settings = Readonly<Record<string, unknown>>;

export const settingsIn = (text: string): Settings =>
  text.trim() === '' ? {} : (parseJson(text) as Settings);

/** Returns the file's text with one setting changed. An undefined value removes the setting. */
export const withSetting = (text: string, name: string, value: unknown): string =>
  `${JSON.stringify({ ...settingsIn(text), [name]: value }, undefined, 2)}\n`;
