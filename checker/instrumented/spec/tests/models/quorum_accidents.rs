//! Tests of the model `quorum-accidents`.

use kraftig_spec_instrumented::model::quorum::accidents::*;

use super::count;

#[test]
fn counts() {
    for (accident, states) in [
        (Accident::None, 290),
        (Accident::Blank, 7_765),
        (Accident::Standalone, 4_154),
        (Accident::OtherVoters, 1_640),
        (Accident::Damaged, 1_523),
        (Accident::LostVote, 2_643),
        (Accident::Restored, 3_323),
    ] {
        assert_eq!(count::<Accidents>(Bounds::of(accident, 1, 0)), states, "{accident:?}");
    }
}
