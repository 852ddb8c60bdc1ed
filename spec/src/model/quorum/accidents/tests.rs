use super::*;
use crate::model::System as _;
use crate::types::Offset;

#[test]
fn the_initial_world_is_healthy() {
    for (has_dynamic_voters, end) in [(false, Offset(1)), (true, Offset(3))] {
        let bounds = Bounds::of(Accident::None, 1, 0);
        let bounds = Bounds { has_dynamic_voters, has_exact_marks: true, ..bounds };
        let world = Accidents::new(bounds).unwrap().initial();
        assert_eq!(world.members[0].led_epoch(), Some(1));
        assert_eq!(world.committed.len(), 1);
        for member in &world.members {
            assert_eq!(member.known_entries(), world.committed);
            let held: Vec<_> = member.history.marks().held.values().copied().collect();
            assert_eq!(held, [end; 3]);
        }
    }
}
