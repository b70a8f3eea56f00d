// The domains of a cluster: whether they answer, and their certificates.

import { h } from '../base/draw.js';
import { all, Listing } from './listing.js';
import { cell, heading, nothing, row, serviceLink, sheet, titled } from './sheet.js';
import { stateMark } from '../services/states.js';
import { age } from '../base/words.js';

const COLUMNS = [['what', 'Domain'], ['how', 'State'], ['where', 'Certificate'], ['trial', 'Expires']];
const STATES = {
  answers: { word: 'answers', level: 'well' },
  impaired: { word: 'answers in part', level: 'warn' },
  pending: { word: 'waiting for its certificate', level: 'wait' },
  fails: { word: 'does not answer', level: 'bad' },
  simulated: { word: 'simulated', level: 'off' },
};
const SOURCES = {
  acme: ['from an authority', 'renewed automatically'],
  own: ['your own', 'you have to renew it'],
  local: ['from this cluster', 'browsers warn unless they trust it'],
};

const stateOf = ({ state }) => STATES[state] ?? { word: state, level: 'warn' };

function levelOf(domain) {
  const { level } = stateOf(domain);
  if (level === 'bad' || domain.certificate?.expires_in_s <= 0) return 'bad';
  return domain.certificate_problem ? 'warn' : level;
}

export class Domains {
  static title = 'domains';
  static keys = [['Enter', 'open it']];
  #app;

  constructor(app, changed) {
    this.#app = app;
    this.listings = [new Listing(() => all(`/clusters/${app.cluster}/domains`), () => 4, changed)];
  }

  /** A simulation serves no domains, which is no fault. */
  get items() {
    const { items } = this.listings[0];
    return this.#app.isSimulated ? items?.map((domain) => ({ ...domain, state: 'simulated', problem: '' })) : items;
  }

  filters = [['All', () => true], ['Needs attention', (domain) => ['bad', 'warn'].includes(levelOf(domain))]];

  words(domain) {
    return [domain.name, domain.service, stateOf(domain).word];
  }

  summary() {
    return this.items.length > 0 && 'As the hosts see it. DNS and firewalls are not checked.';
  }

  table(shown) {
    if (!this.items.length) {
      return nothing(
        'There are no domains',
        'Add ',
        h('code', null, 'x-raftyard: {domains: [example.com]}'),
        ' to a service in its Compose file.',
      );
    }
    return sheet('domains', COLUMNS, shown.map((domain) => this.#row(domain)));
  }

  #row(domain) {
    const { certificate, certificate_problem: problemOfCertificate, name, problem, redirect, service, state, url } =
      domain;
    const [source, renewal] = certificate ? SOURCES[certificate.source] ?? [certificate.source] : ['–'];
    const note = [state !== 'pending' && problem, problemOfCertificate].filter(Boolean).join(' ');
    return row(
      `${name} ${service}`,
      levelOf(domain),
      heading(
        url ? h('a', { href: url, target: '_blank', rel: 'noreferrer' }, name) : name,
        redirect ? `redirects to ${redirect}` : ['served by ', serviceLink(this.#app, service)],
      ),
      cell('how', stateMark(stateOf(domain))),
      titled('where', 'Certificate', source, h('small', null, renewal)),
      titled('trial', 'Expires', certificate ? expiry(certificate.expires_in_s, problemOfCertificate) : '–'),
      note !== '' && h('span', { role: 'cell', class: 'note' }, note),
    );
  }
}

function expiry(seconds, problem) {
  if (seconds <= 0) return stateMark({ word: `${age(-seconds)} ago`, level: 'bad' });
  return problem ? stateMark({ word: `in ${age(seconds)}`, level: 'warn' }) : `in ${age(seconds)}`;
}
