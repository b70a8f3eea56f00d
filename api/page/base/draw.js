// A view is a function from data to a tree of h(); patch() makes the page look like that tree. What keeps its key keeps its
// element, and with it focus, scroll position and the movement to a new place. `onmake` gets a new element once, `ondraw`
// gets it whenever it has been drawn.

const SVG = 'http://www.w3.org/2000/svg';
const NONE = {};

export const h = (tag, props, ...children) => ({ tag, props: props ?? NONE, children: children.flat(Infinity) });

/** `view`, which is only called when its arguments differ from those of the last call. patch() skips a tree that it has drawn. */
export function memo(view) {
  let before = [], tree;
  return (...given) => {
    if (given.length !== before.length || given.some((value, i) => value !== before[i])) {
      [before, tree] = [given, view(...given)];
    }
    return tree;
  };
}

const TEXT = '#text';
const isShown = (child) => child != null && child !== false;

export function patch(parent, children) {
  let next = parent.firstChild, unnamed = 0;
  for (let i = 0; i < children.length; i++) {
    const child = children[i];
    if (!isShown(child)) continue;
    const key = child.props?.key ?? unnamed - 1;
    if (next?.key !== key || next.tag !== (child.tag ?? TEXT)) return arrange(parent, children.slice(i), next, unnamed);
    if (key === unnamed - 1) unnamed--;
    update(next, child);
    next = next.nextSibling;
  }
  while (next) {
    const gone = next;
    next = next.nextSibling;
    gone.remove();
  }
}

/** The same from the element `next` on, where some have come, gone or moved. */
function arrange(parent, children, next, unnamed) {
  const had = new Map(), wanted = new Map();
  for (let node = next; node; node = node.nextSibling) had.set(`${node.tag} ${node.key}`, node);
  for (const child of children.filter(isShown)) {
    const tag = child.tag ?? TEXT, key = child.props?.key ?? --unnamed;
    wanted.set(`${tag} ${key}`, { tag, key, child });
  }
  for (const [name, node] of had) {
    if (wanted.has(name)) continue;
    if (node === next) next = next.nextSibling;
    node.remove();
  }
  for (const [name, { tag, key, child }] of wanted) {
    const node = had.get(name) ?? Object.assign(make(tag, parent), { tag, key });
    if (node === next) next = next.nextSibling;
    else parent.insertBefore(node, next);
    update(node, child);
  }
}

function make(tag, parent) {
  if (tag === TEXT) return document.createTextNode('');
  const isSvg = tag === 'svg' || (parent.namespaceURI === SVG && parent.tagName !== 'foreignObject');
  return isSvg ? document.createElementNS(SVG, tag) : document.createElement(tag);
}

function update(node, child) {
  if (node.drawn === child) return;
  const before = node.drawn?.props ?? NONE, isNew = node.drawn === undefined;
  node.drawn = child;
  if (!child.tag) {
    node.data = child;
    return;
  }
  const { props } = child;
  for (const name in props) if (props[name] !== before[name]) set(node, name, props[name], before[name]);
  for (const name in before) if (!(name in props)) set(node, name, null);
  patch(node, child.children);
  if (isNew) props.onmake?.(node);
  props.ondraw?.(node);
}

function set(node, name, value, before) {
  if (name === 'key' || name === 'onmake' || name === 'ondraw') return;
  // Set once, calls the newest. It returns nothing: a handler that returns false would keep the Tab key from moving the focus.
  if (name.startsWith('on')) {
    node[name] ??= (event) => {
      node.drawn.props[name]?.(event);
    };
  } else if (name === 'style') {
    for (const key in value) if (value[key] !== before?.[key]) node.style.setProperty(key, value[key]);
  } else if (value == null || value === false) node.removeAttribute(name);
  else node.setAttribute(name, value === true ? '' : value);
}
