//! A TCP connection. Receives through [`Receiving`], sends with direct system calls, and uses the ring to wait until
//! the socket is writable.

use std::future::poll_fn;
use std::io;
use std::os::fd::OwnedFd;
use std::rc::Rc;

use bytes::BytesMut;

use super::receiving::Receiving;
use super::{Direction, Driver};

pub(crate) struct Stream {
    driver: Rc<Driver>,
    socket: Rc<OwnedFd>,
    receiving: Rc<Receiving>,
}

impl Stream {
    pub(crate) fn new(driver: &Rc<Driver>, socket: Rc<OwnedFd>) -> Stream {
        let receiving = Receiving::new(driver, socket.clone());
        Stream {
            driver: driver.clone(),
            socket,
            receiving,
        }
    }

    pub(crate) fn fd(&self) -> &OwnedFd {
        &self.socket
    }

    pub(crate) async fn recv(&self, buf: &mut BytesMut) -> io::Result<usize> {
        let reader = self.receiving.reader();
        poll_fn(|cx| reader.poll_recv(cx, buf)).await
    }

    pub(crate) async fn recv_exact(&self, buf: &mut BytesMut, n: usize) -> io::Result<()> {
        let reader = self.receiving.reader();
        let mut left = n;
        poll_fn(|cx| reader.poll_recv_exact(cx, buf, &mut left)).await
    }

    pub(crate) async fn writable(&self) -> io::Result<()> {
        self.driver.ready(&self.socket, Direction::Write).await
    }
}

/// Cancels the requests of the socket, which closes after the last of them.
impl Drop for Stream {
    fn drop(&mut self) {
        self.receiving.close();
    }
}
