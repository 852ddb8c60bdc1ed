//! Tests of single modules of the library. Each file is named after the module.

mod arguments;
mod capacity;
mod check;
mod counterexample;
mod documentation;
mod erased;
mod explore;
mod html;
mod html_diagram;
mod html_diagram_text;
mod html_plot;
mod known_bugs;
mod known_bugs_docs;
mod link;
mod pre_votes;
#[cfg(feature = "replay")]
mod recording;
#[cfg(feature = "replay")]
mod recording_merge;
#[cfg(feature = "replay")]
mod replay;
mod report;
#[cfg(feature = "replay")]
mod runs_lifecycle;
#[cfg(feature = "replay")]
mod runs_proof;
#[cfg(feature = "replay")]
mod runs_quorum;
mod shrink;
#[cfg(feature = "replay")]
mod verify_extent;
#[cfg(feature = "replay")]
mod verify_load;
#[cfg(feature = "replay")]
mod verify_plan;
#[cfg(all(unix, feature = "replay"))]
mod verify_processes;
#[cfg(feature = "replay")]
mod verify_real_run;
#[cfg(feature = "replay")]
mod verify_report;
#[cfg(feature = "replay")]
mod verify_search;
#[cfg(feature = "replay")]
mod verify_summary;
