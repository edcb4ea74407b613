export interface VolumeOptions {
  readonly host?: string;
  readonly format?: string;
  readonly to?: string;
  readonly from?: string;
  readonly node?: string;
  readonly copy?: string;
  readonly maxDowntime?: string;
  readonly newHistory?: boolean;
  readonly force?: boolean;
  readonly overwrite?: boolean;
  readonly all?: boolean;
  readonly live?: boolean;
  readonly secret?: string;
  readonly source?: string;
  readonly snapshot?: string;
  readonly schedule?: string;
  readonly keep?: string;
  readonly service?: string;
  readonly check?: string;
  readonly pause?: boolean;
  readonly stop?: boolean;
  readonly dump?: string;
  readonly dumpTar?: string;
}
