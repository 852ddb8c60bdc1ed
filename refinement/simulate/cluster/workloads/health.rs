pub(crate) async fn healthy(_: &crate::cluster::context::Context) {}
