//! The sizes of complete searches, as `docs/reference/searches.md` gives them. They only serve to
//! suggest bounds.

/// The flags of searches, and their numbers of states.
type Sizes = &'static [(&'static str, u64)];

/// Returns the known searches of a model, for `live` or for `check`.
pub fn of(model: &str, is_live: bool) -> Sizes {
    if is_live { of_live(model) } else { of_check(model) }
}

fn of_check(model: &str) -> Sizes {
    match model {
        "quorum" => &[
            ("--nodes 3 --epochs 3 --values 3", 175_814_847),
            ("--nodes 3 --epochs 3 --values 2", 41_806_566),
            ("--nodes 3 --epochs 2 --values 0 --in-flight 1", 8_434_330),
            ("--nodes 3 --epochs 3 --values 1", 7_377_195),
            ("--nodes 3 --epochs 4 --values 0", 6_627_886),
            ("--nodes 3 --epochs 2 --values 2", 2_645_604),
            ("--nodes 3 --epochs 2 --values 1", 491_002),
            ("--nodes 3 --epochs 2 --values 0", 55_152),
            ("--nodes 4 --epochs 1 --values 1", 866_400),
            ("--nodes 5 --epochs 1 --values 1 --assume-pre-votes", 582_600),
            ("--nodes 5 --epochs 2 --values 0 --assume-pre-votes", 21_767_470),
            ("--nodes 3 --epochs 2 --values 1 --snapshots", 1_185_453),
            ("--nodes 3 --epochs 1 --values 1 --voters 2 --adds 1 --removes 1", 569_326),
        ],
        "quorum-accidents" => &[("", 77_604)],
        "group" => &[("", 57_704), ("--protocol consumer --generations 4", 67_351)],
        "partition" => &[("", 180_247), ("--length 2 --no-comparisons", 2_173_437)],
        "lifecycle" => &[
            ("", 92_784),
            ("--brokers 2 --stops 2 --starts 2 --faults 0", 46_478),
            ("--brokers 3 --faults 0", 33_314),
            ("--brokers 3 --starts 0", 321_058),
            ("--brokers 4 --faults 0", 347_704),
            ("--brokers 4 --starts 0 --faults 0", 65_950),
            ("--brokers 5 --starts 0 --faults 0", 396_452),
        ],
        "broker" => {
            &[("--brokers 5", 12_170), ("--brokers 4", 2667), ("--brokers 3 --with late", 12_891)]
        }
        "cluster" => &[("", 11_582)],
        "transaction" => &[("", 735_046), ("--epochs 4", 7_110_920)],
        "client" => &[
            ("", 55_771),
            ("--brokers 3 --min-insync 2 --transactions 0 --with power-loss", 73_669),
        ],
        "coordinator" => &[("", 507_490), ("--nodes 3 --epochs 2 --faults 0", 55_264)],
        "cleanup" => &[("", 68_146)],
        "repair" => &[("", 109_013)],
        "tiering" => &[("", 67_491)],
        "authorizer" => &[("", 10_441)],
        "sasl" => &[("", 21_304)],
        "moves" => &[("", 19_113), ("--writes 2 --stops 3 --failures 2", 330_499)],
        "quota" => &[("", 17_081)],
        "sender" => &[("", 149_981), ("--records 5 --faults 4", 4_629_382)],
        "connection" => &[("", 43_352)],
        "fetch-session" => &[("", 26_658), ("--records 2", 82_357)],
        "levels" => &[("", 1052)],
        "share" => &[("", 32_083), ("--offsets 2 --members 1 --faults 1", 96_478)],
        "share-group" => &[("", 14_300), ("--members 2", 73_693)],
        "streams-group" => &[("", 18_384)],
        "kraft-tla" => &[("", 10_468), ("--servers 4 --symmetry", 27_422)],
        _ => &[],
    }
}

fn of_live(model: &str) -> Sizes {
    match model {
        "quorum" => &[
            ("", 525_269),
            ("--faults 2 --values 0", 4_351_366),
            ("--voters 2 --adds 1 --values 0", 109_633),
        ],
        "group" => &[("--protocol eager --faults 2", 6551), ("--faults 2", 17_745)],
        "lifecycle" => &[("", 1_123_552)],
        "broker" => &[("", 68_530)],
        "transaction" => &[("", 51_819)],
        "cleanup" => &[("", 68_146)],
        "repair" => &[("", 109_013)],
        "tiering" => &[("", 67_491)],
        "share-group" => &[("", 14_300)],
        "moves" => &[("", 19_113)],
        "streams-group" => &[("--members 2 --with topics", 4533)],
        _ => &[],
    }
}
