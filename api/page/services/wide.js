// What surrounds the views that take the whole width: the headline with what helps, the result of an action, and dialogs.

import { h } from '../base/draw.js';
import { bar, commandLine, helpDialog, MARKS } from '../base/frame.js';
import { linksTo, severe } from '../problems/problems.js';
import { questionView } from './question_view.js';
import { labelledCommand, remedy } from '../problems/remedies.js';
import { server } from '../base/rest.js';
import { verdict } from '../base/words.js';

const SEEN_MS = 10_000; // how long the success of an action is reported

/** The page around `main`. With `isOne`, the headline is small, because the view is about one thing. */
export function wide(app, main, keys, isOne = false) {
  const { now, ui } = app, found = ui.silent ? [] : severe(ui.health);
  const [level, first, second] = verdict(now, ui.health, { silent: ui.silent, shown: server });
  const isNamed = found.length !== 1 || `${first} ${second}`.includes(found[0].service ?? ''); // a volume's problem names only the volume
  document.title = `${first} Raftyard`;
  document.body.className = ['wide', ui.silent && 'silent', isOne && 'one'].filter(Boolean).join(' ');
  return [
    bar(app, ui.stack || ui.view === 'releases' ? 'services' : ui.view ?? 'services'),
    h(
      'header',
      { key: 'head', class: level },
      h('i', { 'aria-hidden': true }, MARKS[level]),
      h(
        'div',
        { class: 'sentence', role: 'status' },
        h('h1', null, h('strong', null, first)),
        h(
          'span',
          { class: 'detail', title: second },
          found.length > 1 ? linksTo(app, found) : [
            second,
            !isNamed &&
            [
              ' ',
              h(
                'a',
                { href: `#${app.cluster}/services/${encodeURIComponent(found[0].service)}` },
                `Service ${found[0].service}`,
              ),
            ],
          ],
        ),
      ),
      found.length === 1 && found[0].service !== ui.service && help(app, found[0]),
    ),
    main,
    h(
      'footer',
      { key: 'foot', class: 'toast', hidden: !ui.said || (!ui.isBad && performance.now() - ui.saidAt > SEEN_MS) },
      commandLine(app),
      h('button', { 'aria-label': 'Close', onclick: () => app.set({ said: '' }) }, '×'),
    ),
    questionView(app),
    helpDialog(app, keys),
  ];
}

/** The button that helps against a problem, or else the command. */
function help(app, problem) {
  return remedy(app, problem) ?? (problem.command && labelledCommand(problem));
}
