// Commands as people write them in a shell.

/** The words of a line, as a shell would divide it. */
export const words = (line) =>
  [...line.matchAll(/(?:[^\s"']|"(?:[^"\\]|\\.)*"|'[^']*')+/g)]
    .map(([word]) =>
      word.replace(/"((?:[^"\\]|\\.)*)"|'([^']*)'/g, (_, double, single) => single ?? double.replace(/\\(.)/g, '$1'))
    );

/** The line that a shell would divide into these words. */
export const lineOf = (command) =>
  command.map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'"'"'`)}'`)).join(' ');
