pub(crate) async fn run(_: crate::cluster::context::Context) {}
