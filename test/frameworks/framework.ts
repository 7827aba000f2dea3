/** A project that `npm run test:frameworks` makes and deploys. */

export interface Framework {
  readonly name: string;
  readonly documentation: string;
  /** Programs that make the folder. */
  readonly tools: readonly string[];
  readonly files: Readonly<Record<string, string>>;
  /** One line of a shell, run in the folder. */
  readonly make: string;
  /** Default: `/`. */
  readonly request?: string;
  /** Stands in the answer to the request. */
  readonly expected: string;
  /** Stands in the output of its release command, and in the log of its process. */
  readonly ofCommands?: string;
}
