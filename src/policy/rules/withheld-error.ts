import { LarderError } from '../../common/errors.ts';

/** The refusal of an address or a version by a rule that holds for all clients. Its message is `SUBJECT is REASON`. */
export class WithheldError extends LarderError {
  /** Whether the version is only too new. */
  readonly isCooldown: boolean;

  /**
   * @param subject the address, with the version if there is one
   * @param reason such as `blocked: malware`. Lists of versions repeat it in their warnings.
   */
  constructor(
    override readonly code: 'NOT_ALLOWED' | 'BLOCKED',
    readonly subject: string,
    readonly reason: string,
    { hint, isCooldown = false }: { readonly hint?: string | undefined; readonly isCooldown?: boolean } = {},
  ) {
    super(code, `${subject} is ${reason}`, { hint });
    this.isCooldown = isCooldown;
  }
}
