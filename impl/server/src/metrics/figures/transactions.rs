//! Metrics of the transaction coordinator.

use super::super::page::Page;
use crate::api::Services;
use crate::storage::now_ms;

pub(super) fn write(services: &Services, page: &mut Page<'_>) {
    let open = services.transactions.open_transactions();
    page.metric("kraftig_transactions_open", "Open transactions that this broker coordinates")
        .sample(&[], open.count);
    let age_ms = open.oldest_start_ms.map_or(0, |start_ms| (now_ms() - start_ms).max(0));
    page.metric("kraftig_transactions_oldest_age_seconds", "Time since the oldest of them began")
        .sample(&[], age_ms / 1000);
}
