//! Tests of `cluster::batch::parallel`.

use std::sync::mpsc;

use kraftig_refinement::cluster::batch::parallel::find_first;

#[test]
fn the_lowest_index_wins_even_if_it_ends_last() {
    let (done, wait) = mpsc::channel();
    let wait = std::sync::Mutex::new(wait);
    let first = find_first(100, 4, |index| {
        match index {
            5 => wait.lock().unwrap().recv().unwrap(),
            7 => done.send(()).unwrap(),
            _ => return Ok(None),
        }
        Ok(Some(index * 10))
    });
    assert_eq!(first, Ok(Some((5, 50))));
}
