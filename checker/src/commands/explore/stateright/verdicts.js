
// Appended to Stateright's app.js, whose functions say "Safety holds" of every property without a
// counterexample. A later declaration replaces an earlier one in the whole script.

// The result of the search.
function getProperty([expectation, name, discoveryPath], done) {
    let summary = done ? '✅ Safety holds: ' : '🔎 Searching: ';
    if (discoveryPath) {
        summary = '⚠️ Counterexample found: ';
    } else if (expectation === 'LeftOut') {
        summary = '❔ Not checked: ';
    } else if (expectation === 'Undecided') {
        summary = '❔ Undecided, the search is incomplete: ';
    }
    return {expectation: 'Always', name, discoveryPath, summary};
}

// The result in the state at `path`. If that state violates the property, it is the counterexample.
function getPropertyForState([expectation, name, discoveryPath], path) {
    let [icon, summary] = ['✅', ' True in this state: '];
    if (expectation === 'LeftOut') {
        [icon, summary] = ['❔', ' Not checked: '];
    } else if (`/${discoveryPath}` === path) {
        [icon, summary] = ['⚠️', ' Violated in this state: '];
    } else if (`/${discoveryPath}`.startsWith(`${path}/`)) {
        [icon, summary] = ['⬇️', ' Violated after this state: '];
    }
    return {expectation: 'Always', name, discoveryPath, summary, icon};
}
