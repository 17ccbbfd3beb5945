/** An invalid flag or variable value. The message is a clause; the caller adds the name of the setting. */
export class BadSetting extends Error {}
