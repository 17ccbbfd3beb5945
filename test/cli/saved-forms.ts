/** One text, as editors, shells and spreadsheets save it. */
const MARK = '\uFEFF'
const crlf = (text: string) => text.replaceAll('\n', '\r\n')
const utf16 = (text: string) => Buffer.from(text, 'utf16le')

export const SAVED_FORMS: Readonly<Record<string, (text: string) => Buffer | string>> = {
  'a byte order mark': (text) => MARK + text,
  'a mark and CRLF': (text) => MARK + crlf(text),
  CRLF: crlf,
  'CR alone': (text) => text.replaceAll('\n', '\r'),
  'blanks and tabs at the ends of lines': (text) => text.replaceAll('\n', ' \t\n'),
  'indented lines': (text) => text.replace(/^(?=.)/gm, '  '),
  'empty lines and lines of blanks': (text) => `\n${text}  \n\n`,
  'no last line end': (text) => text.trimEnd(),
  'two files with marks, one behind the other': (text) => MARK + text.replace('\n', `\n${MARK}`),
}

/** Forms that are not UTF-8, for a text that has a letter beyond ASCII. */
export const REFUSED_FORMS: Readonly<Record<string, (text: string) => Buffer>> = {
  'UTF-16 as PowerShell writes it': (text) => utf16(MARK + crlf(text)),
  'UTF-16 in the other byte order': (text) => utf16(MARK + text).swap16(),
  'UTF-16 without a mark': utf16,
  'Windows-1252': (text) => Buffer.from(text, 'latin1'),
  'a zip archive': (text) => Buffer.from(`PK\x03\x04\x14\0${text}`),
}
