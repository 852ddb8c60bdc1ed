//! States as bytes.

use super::set::Set;

/// A type with a binary encoding. Two values are equal exactly if their encodings are.
pub trait Bytes: Sized {
    /// Appends the encoding to `to`.
    fn put(&self, to: &mut Vec<u8>);
    /// Reads a value from the front of `from`, and removes its bytes.
    fn take(from: &mut &[u8]) -> Self;
}

impl Bytes for u8 {
    fn put(&self, to: &mut Vec<u8>) {
        to.push(*self);
    }

    fn take(from: &mut &[u8]) -> Self {
        let (first, rest) = from.split_first().expect("a state has all its bytes");
        *from = rest;
        *first
    }
}

impl Bytes for i8 {
    fn put(&self, to: &mut Vec<u8>) {
        to.push(*self as u8);
    }

    fn take(from: &mut &[u8]) -> Self {
        u8::take(from) as i8
    }
}

impl Bytes for u16 {
    fn put(&self, to: &mut Vec<u8>) {
        to.extend(self.to_le_bytes());
    }

    fn take(from: &mut &[u8]) -> Self {
        Self::from_le_bytes([u8::take(from), u8::take(from)])
    }
}

impl Bytes for u32 {
    fn put(&self, to: &mut Vec<u8>) {
        to.extend(self.to_le_bytes());
    }

    fn take(from: &mut &[u8]) -> Self {
        Self::from_le_bytes(Bytes::take(from))
    }
}

impl Bytes for bool {
    fn put(&self, to: &mut Vec<u8>) {
        to.push(u8::from(*self));
    }

    fn take(from: &mut &[u8]) -> Self {
        u8::take(from) == 1
    }
}

impl<T: Bytes> Bytes for Option<T> {
    fn put(&self, to: &mut Vec<u8>) {
        self.is_some().put(to);
        if let Some(it) = self {
            it.put(to);
        }
    }

    fn take(from: &mut &[u8]) -> Self {
        bool::take(from).then(|| T::take(from))
    }
}

impl<T: Bytes, const N: usize> Bytes for [T; N] {
    fn put(&self, to: &mut Vec<u8>) {
        for it in self {
            it.put(to);
        }
    }

    fn take(from: &mut &[u8]) -> Self {
        std::array::from_fn(|_| T::take(from))
    }
}

impl<T: Bytes> Bytes for Vec<T> {
    fn put(&self, to: &mut Vec<u8>) {
        (self.len() as u8).put(to);
        for it in self {
            it.put(to);
        }
    }

    fn take(from: &mut &[u8]) -> Self {
        (0..u8::take(from)).map(|_| T::take(from)).collect()
    }
}

impl Bytes for Set {
    fn put(&self, to: &mut Vec<u8>) {
        self.0.put(to);
    }

    fn take(from: &mut &[u8]) -> Self {
        Self(u8::take(from))
    }
}

/// Implements [`Bytes`] for a struct by encoding its fields in order.
macro_rules! fields {
    ($name:ident { $($field:ident),+ }) => {
        impl Bytes for $name {
            fn put(&self, to: &mut Vec<u8>) {
                $(self.$field.put(to);)+
            }

            fn take(from: &mut &[u8]) -> Self {
                $(let $field = Bytes::take(from);)+
                Self { $($field),+ }
            }
        }
    };
}

pub(super) use fields;
