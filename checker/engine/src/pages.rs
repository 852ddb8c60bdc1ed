//! A list that grows without copying its items.

/// Number of items per page.
const PAGE: usize = 1 << 9;

/// A paged list. Its overhead is at most one page, even while it grows.
#[derive(Debug)]
pub(super) struct Pages<T> {
    pages: Vec<Vec<T>>,
    len: usize,
}

impl<T: Copy> Pages<T> {
    pub(super) fn new() -> Self {
        Self { pages: Vec::new(), len: 0 }
    }

    pub(super) fn push(&mut self, item: T) {
        if self.len.is_multiple_of(PAGE) {
            self.pages.push(Vec::with_capacity(PAGE));
        }
        if let Some(page) = self.pages.last_mut() {
            page.push(item);
        }
        self.len += 1;
    }

    pub(super) fn get(&self, index: usize) -> T {
        *self.item(index)
    }

    /// Returns a reference to an item, without reading it.
    pub(super) fn item(&self, index: usize) -> &T {
        &self.pages[index / PAGE][index % PAGE]
    }

    pub(super) fn set(&mut self, index: usize, item: T) {
        self.pages[index / PAGE][index % PAGE] = item;
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn bytes(&self) -> usize {
        self.pages.len() * PAGE * size_of::<T>() + self.pages.capacity() * size_of::<Vec<T>>()
    }
}
