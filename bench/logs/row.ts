export interface Row {
  readonly name: string;
  readonly value: number;
  readonly unit: string;
  /** Set for a count of wrong results. */
  readonly most?: 0;
}

export const ratioOf = (value: number, base: number): number => Math.round((100 * value) / base) / 100;
