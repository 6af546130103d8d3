//! Writes a day of a pump's readings to a site, and reads their columns back without a copy.
//!
//!     rustc --edition 2021 -O example.rs && ./example 'millrace://10.0.0.1,10.0.0.2/plant'
#![deny(unsafe_code)]

use millrace::{Client, Result, Value};
use std::{env, ffi::CString, process::ExitCode};

const SECOND: i64 = 1_000_000_000;
const START: i64 = 1_767_225_600 * SECOND; // 2026-01-01

fn write_day(db: &mut Client) -> Result<()> {
    let series = db.series("pump", &[("hall", "north"), ("pump", "7")])?;
    let (rpm, pressure) = (CString::new("rpm")?, CString::new("pressure")?);

    for second in 0..86_400 {
        let values = [
            Value::int(&rpm, 1450 + second % 7),
            Value::float(&pressure, 4.0 + (second % 60) as f64 / 100.0),
        ];
        let count = if second % 10 == 0 { 1 } else { 2 }; // Some rows have no pressure.
        db.write(series, START + second * SECOND, &values[..count])?;
    }
    db.flush() // When this succeeds, all rows are on disk on a quorum of replicas.
}

fn print_summary(db: &mut Client) -> Result<()> {
    let (mut rows, mut readings, mut sum) = (0, 0, 0.0);

    db.query("SELECT rpm, pressure FROM pump WHERE pump = '7'", |batch| {
        rows += batch.times()?.count();
        for pressure in batch.floats("pressure")?.flatten() {
            readings += 1;
            sum += pressure;
        }
        Ok(())
    })?;
    let mean = sum / readings as f64;
    println!("{rows} rows, {readings} with a pressure, whose mean is {mean:.3}");
    Ok(())
}

fn run() -> Result<()> {
    let mut db = Client::connect(env::args().nth(1).as_deref())?;

    write_day(&mut db)?;
    print_summary(&mut db)
}

fn main() -> ExitCode {
    if let Err(error) = run() {
        eprintln!("{error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

/// A safe interface to the parts of millrace.h and millrace_arrow.h that this program uses.
#[allow(unsafe_code)]
mod millrace {
    use std::ffi::{CStr, CString};
    use std::os::raw::{c_char, c_int, c_void};
    use std::ptr::{null, null_mut};
    use std::{marker::PhantomData, mem::zeroed, slice};

    pub type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;
    type Handle = *mut c_void;
    type Text = *const c_char;

    #[repr(C)]
    struct Tag(Text, Text);

    /// struct millrace_value, which borrows its name.
    #[repr(C)]
    pub struct Value<'a>(Text, c_int, Payload, PhantomData<&'a CStr>);

    #[repr(C)]
    union Payload {
        float: f64,
        int: i64,
        string: [usize; 2], // The largest member determines the size.
    }

    #[repr(C)]
    struct ArrowSchema {
        format: Text,
        name: Text,
        metadata: Text,
        flags: i64,
        n_children: i64,
        children: *const *const ArrowSchema,
        dictionary: *const ArrowSchema,
        release: Option<unsafe extern "C" fn(*mut ArrowSchema)>,
        private_data: Handle,
    }

    #[repr(C)]
    struct ArrowArray {
        length: i64,
        null_count: i64,
        offset: i64,
        n_buffers: i64,
        n_children: i64,
        buffers: *const *const u8,
        children: *const *const ArrowArray,
        dictionary: *const ArrowArray,
        release: Option<unsafe extern "C" fn(*mut ArrowArray)>,
        private_data: Handle,
    }

    #[repr(C)]
    struct ArrowStream {
        get_schema: Option<unsafe extern "C" fn(*mut ArrowStream, *mut ArrowSchema) -> c_int>,
        get_next: Option<unsafe extern "C" fn(*mut ArrowStream, *mut ArrowArray) -> c_int>,
        get_last_error: Option<unsafe extern "C" fn(*mut ArrowStream) -> Text>,
        release: Option<unsafe extern "C" fn(*mut ArrowStream)>,
        private_data: Handle,
    }

    /// Arrow's structures are empty while they are zeroed. Otherwise, their owner releases them.
    macro_rules! release_on_drop {
        ($($name:ty),*) => {$(
            impl Drop for $name {
                fn drop(&mut self) {
                    if let Some(release) = self.release {
                        unsafe { release(self) }
                    }
                }
            }
        )*};
    }
    release_on_drop!(ArrowSchema, ArrowArray, ArrowStream);

    #[link(name = "millrace")]
    extern "C" {
        fn millrace_connect(text: Text, ret: *mut Handle) -> c_int;
        fn millrace_close(m: Handle) -> c_int;
        fn millrace_last_error(m: Handle) -> Text;
        fn millrace_series(
            m: Handle,
            table: Text,
            tags: *const Tag,
            n: usize,
            ret: *mut u32,
        ) -> c_int;
        fn millrace_write(m: Handle, series: u32, ns: i64, values: *const Value, n: usize)
            -> c_int;
        fn millrace_flush(m: Handle, timeout_ms: u32) -> c_int;
        fn millrace_influxql(m: Handle, text: Text, options: Handle, ret: *mut Handle) -> c_int;
        fn millrace_cursor_stream(cursor: Handle, ret: *mut ArrowStream) -> c_int;
        fn millrace_cursor_warnings(cursor: Handle) -> Text;
        fn millrace_cursor_close(cursor: Handle);
    }

    unsafe fn string(text: Text) -> String {
        CStr::from_ptr(text).to_string_lossy().into_owned()
    }

    impl<'a> Value<'a> {
        pub fn float(name: &'a CStr, float: f64) -> Self {
            Value(name.as_ptr(), 1, Payload { float }, PhantomData)
        }

        pub fn int(name: &'a CStr, int: i64) -> Self {
            Value(name.as_ptr(), 2, Payload { int }, PhantomData)
        }
    }

    pub struct Client(Handle);
    struct Cursor(Handle);
    pub struct Batch<'a>(&'a ArrowSchema, ArrowArray);

    impl Drop for Client {
        /// Closing flushes too, but only flush() can tell you that rows were not stored.
        fn drop(&mut self) {
            unsafe { millrace_close(self.0) };
        }
    }

    impl Drop for Cursor {
        fn drop(&mut self) {
            unsafe { millrace_cursor_close(self.0) }
        }
    }

    impl Client {
        /// Without a connection string, the library uses $MILLRACE_NODE.
        pub fn connect(to: Option<&str>) -> Result<Client> {
            let to = to.map(CString::new).transpose()?;
            let text = to.as_deref().map_or(null(), CStr::as_ptr);
            let mut db = Client(null_mut());
            let code = unsafe { millrace_connect(text, &mut db.0) };

            db.check(code).map(|()| db)
        }

        pub fn series(&mut self, table: &str, tags: &[(&str, &str)]) -> Result<u32> {
            let (table, mut texts, mut series) = (CString::new(table)?, Vec::new(), 0);

            for &(name, value) in tags {
                texts.push((CString::new(name)?, CString::new(value)?));
            }
            let tags: Vec<_> = texts.iter().map(|t| Tag(t.0.as_ptr(), t.1.as_ptr())).collect();
            self.check(unsafe {
                millrace_series(self.0, table.as_ptr(), tags.as_ptr(), tags.len(), &mut series)
            })?;
            Ok(series)
        }

        pub fn write(&mut self, series: u32, time_ns: i64, values: &[Value]) -> Result<()> {
            self.check(unsafe {
                millrace_write(self.0, series, time_ns, values.as_ptr(), values.len())
            })
        }

        pub fn flush(&mut self) -> Result<()> {
            self.check(unsafe { millrace_flush(self.0, u32::MAX) })
        }

        /// Runs one statement, passes each batch of its result to `take`, and prints its warnings.
        pub fn query<F>(&mut self, statement: &str, mut take: F) -> Result<()>
        where
            F: FnMut(&Batch) -> Result<()>,
        {
            let (text, mut cursor) = (CString::new(statement)?, Cursor(null_mut()));

            unsafe {
                let (mut stream, mut schema): (ArrowStream, ArrowSchema) = zeroed();

                self.check(millrace_influxql(self.0, text.as_ptr(), null_mut(), &mut cursor.0))?;
                self.check(millrace_cursor_stream(cursor.0, &mut stream))?;
                self.check(stream.get_schema.unwrap()(&mut stream, &mut schema))?;
                loop {
                    let mut batch = Batch(&schema, zeroed());

                    self.check(stream.get_next.unwrap()(&mut stream, &mut batch.1))?;
                    if batch.1.release.is_none() {
                        break;
                    }
                    take(&batch)?;
                }
                for warning in string(millrace_cursor_warnings(cursor.0)).lines() {
                    eprintln!("warning: {warning}");
                }
            }
            Ok(())
        }

        fn check(&self, code: c_int) -> Result<()> {
            match code {
                0 => Ok(()),
                _ => Err(unsafe { string(millrace_last_error(self.0)) }.into()),
            }
        }
    }

    impl Batch<'_> {
        /// In nanoseconds since 1970.
        pub fn times(&self) -> Result<impl Iterator<Item = i64> + '_> {
            Ok(unsafe { self.column("time", "tsn:UTC") }?.flatten())
        }

        pub fn floats(&self, name: &str) -> Result<impl Iterator<Item = Option<f64>> + '_> {
            unsafe { self.column(name, "g") }
        }

        /// `T` must be the type that Arrow's `format` stands for, such as i64 for "l".
        unsafe fn column<T: Copy + 'static>(
            &self,
            name: &str,
            format: &str,
        ) -> Result<impl Iterator<Item = Option<T>> + '_> {
            let at = slice::from_raw_parts(self.0.children, self.0.n_children as usize)
                .iter()
                .position(|&c| string((*c).name) == name && string((*c).format) == format)
                .ok_or_else(|| format!("the result has no column {name} of format {format}"))?;
            let array = &**self.1.children.add(at);
            let (present, values) = (*array.buffers, (*array.buffers.add(1)).cast::<T>());
            let rows = array.offset as usize..(array.offset + array.length) as usize;

            // A column without nulls may have no bitmap.
            Ok(rows.map(move |row| {
                let is_present = present.is_null() || *present.add(row / 8) >> (row % 8) & 1 == 1;
                is_present.then(|| *values.add(row))
            }))
        }
    }
}
