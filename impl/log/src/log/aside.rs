//! Keeps the files that [could not be read](kraftig_spec::repair::Reading) or may be the last copy
//! when the log loses their records. Such a file is renamed, and stays whole.

use super::Log;
use crate::disk::{self, DiskError};
use crate::files::names::{ASIDE, aside_path, log_path, time_of_cut};
use crate::segment::scanner::if_readable;
use crate::segment::temporary::{Temporary, chunks, warn_of_aside};

/// Size in bytes of a write of zeros.
const ZEROS: u64 = 64 << 10;

impl Log {
    /// Returns the size of the files `kraftig-cut-*` and `*.aside` when the log has last looked at
    /// them.
    pub fn set_aside_bytes(&self) -> u64 {
        self.repairs.set_aside_bytes
    }

    /// Makes a restart or a truncation keep the segments with records from `offset` on, as it keeps
    /// unread ones. That needs no space, unless a truncation cuts within one of them.
    pub fn keep_segments_from(&mut self, offset: i64) {
        if offset < self.end_offset() {
            for index in self.segment_at(offset.max(self.local_start()))..self.segments.len() {
                let segment = &mut self.segments[index];
                segment.is_unread |= segment.size > 0;
            }
        }
    }

    /// Notes the size of the files among `names` that were set aside.
    pub(crate) fn count_cuts(&mut self, names: &[String]) -> Result<(), DiskError> {
        let mut bytes = 0;
        for name in names.iter().filter(|name| time_of_cut(name).is_some() || name.ends_with(ASIDE))
        {
            // An operator may remove them at any time.
            bytes += if_readable(disk::len(&self.directory.join(name)))?.unwrap_or_default();
        }
        self.repairs.set_aside_bytes = bytes;
        Ok(())
    }

    /// Renames the file of the segment at `index` if it is unread, durably. This precedes its
    /// removal.
    pub(crate) fn keep_if_unread(&mut self, index: usize, now: i64) -> Result<(), DiskError> {
        let segment = &mut self.segments[index];
        if segment.is_unread {
            let path = log_path(&self.directory, segment.base);
            let aside = aside_path(&path, now);
            match disk::rename(&path, &aside) {
                Err(error) if error.is_not_found() => return Ok(()),
                renamed => renamed?,
            }
            disk::sync_dir(&self.directory)?;
            warn_of_aside(&aside);
            segment.is_unread = false;
            self.repairs.set_aside_bytes += u64::from(segment.size);
        }
        Ok(())
    }

    /// Undoes [`keep_if_unread`](Self::keep_if_unread) of the time `now`, as far as that has got.
    pub(super) fn take_back(&mut self, index: usize, now: i64) -> Result<(), DiskError> {
        let segment = &mut self.segments[index];
        let path = log_path(&self.directory, segment.base);
        let aside = aside_path(&path, now);
        if disk::exists(&path)? || !disk::exists(&aside)? {
            return Ok(());
        }
        disk::rename(&aside, &path)?;
        tracing::info!("{} is part of its log again", path.display());
        if !std::mem::replace(&mut segment.is_unread, true) {
            self.repairs.set_aside_bytes -= u64::from(segment.size);
        }
        self.flushes.note_new_name();
        Ok(())
    }

    /// Returns whether a file of the segment at `base` is set aside.
    pub(crate) fn has_set_aside(&self, base: i64) -> Result<bool, DiskError> {
        let prefix = format!("{base:020}.log.");
        let names = disk::list(&self.directory)?;
        Ok(names.iter().any(|name| name.starts_with(&prefix) && name.ends_with(ASIDE)))
    }

    /// Copies what a cut at `position` leaves of the segment at `index`, if that is unread. Fails
    /// if a batch that is in no hole cannot be read.
    pub(crate) fn copy_if_unread(
        &mut self,
        index: usize,
        position: u32,
    ) -> Result<Option<Temporary>, DiskError> {
        let segment = &self.segments[index];
        if !segment.is_unread {
            return Ok(None);
        }
        let whole = 0..position;
        let intact: Vec<_> = match &segment.runs {
            Some(runs) => runs.iter().map(|run| run.bytes.clone()).collect(),
            None => std::iter::once(whole).collect(),
        };
        let mut copy = Temporary::new(&self.directory, self.repairs.next_file());
        for bytes in intact.into_iter().filter(|bytes| bytes.start < position) {
            // The batches keep their positions.
            for hole in chunks(copy.size()..bytes.start.into(), ZEROS) {
                copy.push(&vec![0; (hole.end - hole.start) as usize])?;
            }
            let file = disk::open_to_read(&log_path(&self.directory, segment.base))?;
            copy.copy(&file, bytes.start.into()..bytes.end.min(position).into(), &mut |_| {})?;
        }
        copy.sync()?;
        Ok(Some(copy))
    }

    /// Continues the active segment in its `copy`. Does not flush the directory.
    pub(crate) fn continue_in(&mut self, copy: Temporary, now: i64) -> Result<(), DiskError> {
        let path = log_path(&self.directory, self.active().base);
        copy.displace(&path, &aside_path(&path, now))?;
        self.repairs.set_aside_bytes += u64::from(self.active().size);
        self.segments.active_mut().reopen();
        Ok(())
    }
}
