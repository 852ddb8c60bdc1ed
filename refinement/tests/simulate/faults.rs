//! Tests of `--fault`.

use kraftig_refinement::cluster::batch::bug::Bug;
use kraftig_spec::quorum::mutant::Mutant;

/// Otherwise `--fault` could not imply `--cluster`.
#[test]
fn no_known_bug_of_the_quorum_has_the_name_of_one_of_the_drivers() {
    for mutant in Mutant::ALL {
        assert_eq!(Bug::named(mutant.name()), None);
    }
}
