//! Tests of `cluster::wire`.

use bytes::Bytes;
use kraftig_refinement::cluster::wire::PartialFrame;

#[test]
fn a_write_is_taken_up_to_the_end_of_a_frame() {
    let mut frame = PartialFrame::default();
    assert_eq!(frame.take(&[0, 0]), (2, None));
    assert_eq!(frame.take(&[0, 2, 7]), (3, None));
    assert_eq!(frame.take(&[8, 0, 0, 0, 1, 9]), (1, Some(Bytes::from_static(&[7, 8]))));
    assert_eq!(frame.take(&[0, 0, 0, 1, 9]), (5, Some(Bytes::from_static(&[9]))));
}
