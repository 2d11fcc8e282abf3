use super::*;
use barbless_package::identity::Gvk;

fn request(operation: &'static str, generation: i64, uids: std::ops::Range<u32>) -> DeletionRequest {
    let gvk = Gvk::parse("v1", "PersistentVolumeClaim").unwrap();
    let claim = |index| ObjectRef { gvk: gvk.clone(), namespace: "a".to_owned(), name: format!("data-{index}") };
    DeletionRequest::new(
        operation,
        generation,
        uids.enumerate().map(|(at, uid)| (claim(at), uid.to_string())).collect(),
    )
}

fn message(request: &DeletionRequest) -> String {
    request.failure(&ApplicationId::new("a", "web").unwrap()).message
}

#[test]
fn an_approval_covers_its_own_request_and_what_remains_of_it() {
    let asked = request("upgrade", 2, 0..2);
    let message = message(&asked);
    let id = requested_id(&message).unwrap();
    let accepted = asked.accept(id).unwrap();
    assert_eq!(approved_id(&accepted), id);
    assert_eq!(request("upgrade", 2, 1..2).accept(&accepted).as_ref(), Some(&accepted));
    for other in [
        request("upgrade", 2, 0..3),
        request("upgrade", 2, 1..3),
        request("upgrade", 3, 0..2),
        request("suspension", 2, 0..2),
    ] {
        assert_eq!((other.accept(id), other.accept(&accepted)), (None, None), "{other:?}");
    }
    for blanket in ["", "true", "*", ":"] {
        assert_eq!(asked.accept(blanket), None);
    }
}

#[test]
fn a_long_list_fits_into_a_condition() {
    let message = message(&request("upgrade", 1, 0..1000));
    assert!(message.len() < barbless_package::limits::STATUS_MESSAGE_BYTES && message.ends_with(" more"), "{message}");
}
