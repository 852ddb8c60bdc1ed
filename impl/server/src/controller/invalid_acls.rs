//! Reports ACLs in the metadata whose host is not one address.

use imbl::ordmap::DiffItem;
use kraftig_spec::authorizer::check_host;
use kraftig_spec::controller::Image;

/// Returns a warning about the invalid ACLs that `new` adds.
pub(super) fn warning(old: &Image, new: &Image) -> Option<String> {
    if new.acls.ptr_eq(&old.acls) {
        return None;
    }
    let mut invalid = old.acls.diff(&new.acls).filter_map(|change| match change {
        DiffItem::Add(_, acl) | DiffItem::Update { new: (_, acl), .. } => {
            Some((acl, check_host(&acl.host).err()?))
        }
        DiffItem::Remove(..) => None,
    });
    let (acl, why) = invalid.next()?;
    Some(format!(
        "Invalid ACLs in the metadata: {}, such as one for {} on '{}'. {why}. Until they are \
         replaced, a DENY for an address or an address range is enforced, and all others match no \
         client",
        invalid.count() + 1,
        acl.principal,
        acl.resource_name,
    ))
}

#[cfg(test)]
mod tests {
    use kraftig_spec::controller::record::Acl;
    use kraftig_spec::types::Uuid;

    use super::*;

    fn with(mut image: Image, id: u8, host: &str) -> Image {
        let acl = Acl {
            resource_type: 2,
            resource_name: "t".to_owned(),
            pattern_type: 3,
            principal: "User:alice".to_owned(),
            host: host.to_owned(),
            operation: 3,
            permission_type: 2,
        };
        image.acls.insert(Uuid([id; 16]), acl.into());
        image
    }

    #[test]
    fn invalid_acls_are_reported_once() {
        let valid = with(Image::default(), 1, "10.0.0.1");
        assert_eq!(warning(&Image::default(), &valid), None);
        let invalid = with(with(valid.clone(), 2, "10.0.0.0/8"), 3, "localhost");
        let text = warning(&valid, &invalid).unwrap();
        assert!(text.contains(": 2, such as") && text.contains("`10.0.0.0/8`"), "{text}");
        assert_eq!(warning(&invalid, &with(invalid.clone(), 4, "*")), None);
        assert_eq!(warning(&invalid, &valid), None);
    }
}
