//! The shared vectors for reading settings.

use super::*;
use crate::vectors::{self, bytes, cases, number, text, Folder, SETTINGS};
use crate::Locks;
use serde_json::Value;
use std::fs;

fn variables(pairs: &[(&str, &str)]) -> Variables {
    Variables::new(&Settings::default(), pairs.iter().map(|(name, value)| (name.into(), value.into())))
}

/// Compares what `read` makes of each case with the value that the case expects, or with its error.
fn check(name: &str, read: impl Fn(&Value) -> Result<Value, String>, expected: impl Fn(&Value) -> Value) {
    for case in cases(SETTINGS, name) {
        match (read(&case), case["error"].as_str()) {
            (Err(error), Some(word)) => assert!(error.contains(word), "{case}: {error}"),
            (result, None) => assert_eq!(result, Ok(expected(&case)), "{case}"),
            (Ok(value), _) => panic!("{case}: accepted as {value}"),
        }
    }
}

#[test]
fn secrets_are_found() {
    let show = |secrets: Vec<Secret>| secrets.iter().map(|secret| String::from_utf8_lossy(&secret.0)).collect();
    let expected = |case: &Value| case["clean"].clone();
    check("secret_files", |case| secrets::of_file(&bytes(case, "hex")).map(show), expected);
    check("secret_variables", |case| secrets::of_variable(text(case, "text").as_bytes()).map(show), expected);
    assert_eq!(secrets::of_file(b"\xff\r\xfe\xa0\n").unwrap()[0].0, b"\xff\r\xfe\xa0");
    assert_eq!(vectors::load(SETTINGS)["secret_file_limit_bytes"], MAX_SECRET_FILE_BYTES);
}

#[test]
fn booleans_and_addresses_are_read() {
    check("booleans", |case| parse_boolean(text(case, "text")).map(Value::from), |case| case["value"].clone());
    let read = |case: &Value| addresses::parse_list(text(case, "text")).map(Value::from);
    check("addresses", read, |case| case["addresses"].clone());
    let count = |case: &Value| {
        addresses::parse_list(&text(case, "unit").repeat(number(case, "times") as usize)).map(|list| list.len().into())
    };
    check("long_addresses", count, |case| case["times"].clone());
}

#[test]
fn an_empty_address_is_refused_as_an_argument() {
    for case in cases(SETTINGS, "empty_addresses") {
        let list = text(&case, "text");
        assert!(Locks::builder().addrs([list]).build().unwrap_err().is_misconfigured(), "{case}");
        let config = Config::from_variables(&variables(&[("TICKETING_ADDRS", list)]));
        assert_eq!(config.is_ok_and(|config| config.addresses == ["127.0.0.1:5225"]), case["unset_as_variable"]);
    }
}

#[test]
fn the_default_address_is_marked() {
    for (list, is_default) in [("", true), ("127.0.0.1", false)] {
        let config = Config::from_variables(&variables(&[("TICKETING_ADDRS", list)])).unwrap();
        assert_eq!(config.has_default_address, is_default);
    }
}

#[test]
fn paths_are_read_and_followed() {
    let read = |case: &Value| {
        let folder = Folder::new("paths");
        for (name, content) in case["files"].as_object().unwrap() {
            fs::create_dir_all(folder.0.join(name).parent().unwrap()).unwrap();
            fs::write(folder.0.join(name), content.as_str().unwrap()).unwrap();
        }
        for (name, target) in case["links"].as_object().unwrap() {
            std::os::unix::fs::symlink(target.as_str().unwrap(), folder.0.join(name)).unwrap();
        }
        let path = text(case, "path").replace("{folder}", folder.0.to_str().unwrap());
        let secret = Config::from_variables(&variables(&[("TICKETING_TOKEN_FILE", &path)]))?.secret;
        let first = secret.reload();
        if let Some(file) = case["file"].as_str() {
            for content in ["new", ""] {
                fs::write(folder.0.join(file), content).unwrap();
                assert_eq!(secret.reload().0, b"new", "{case}");
            }
        }
        Ok(String::from_utf8_lossy(&first.0).into())
    };
    check("paths", read, |case| case["secret"].clone());
}

#[test]
fn names_are_checked() {
    for case in cases(SETTINGS, "names") {
        let name = text(&case, "name");
        let verdict = match variables(&[(name, "x")]).unknown_names().as_deref() {
            Ok([]) => "ignored",
            Ok(_) => "unknown",
            Err(_) => "misspelled",
        };
        assert_eq!(verdict, case["is"], "{name}");
        assert!(variables(&[(name, "x"), ("TICKETING_ADDRS", "a")]).unknown_names().is_ok());
    }
    assert_eq!(variables(&[("\u{feff}TICKETING_ADDRS", "a")]).text("TICKETING_ADDRS"), "a");
}
